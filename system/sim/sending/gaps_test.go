package sending

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
)

// gap is a kind of violation that the product is known to have. Its predicate names the cause, so that another defect
// with the same symptom is not taken for it. Its bound (bounds_test.go) says how far that cause can take a violation.
type gap struct {
	name    string
	symptom symptom
	holds   func(*world, violation) bool
	bound   func(*world, violation) extent
}

// gaps has the rows of docs/contributing/known-gaps.md, with the same names.
var gaps = []gap{
	{"a process that reaches only the backup", lateEmail, (*world).reachesOnlyBackup, (*world).untilItLeavesItsProcess},
	{"low throughput at a process that reaches only the backup", lowThroughput, (*world).reachesOnlyBackup, (*world).untilBackupDrains},
	{"a process that has only its old connections", lateEmail, (*world).hasOnlyOldConnections, (*world).untilOneConnectionDrains},
	{"low throughput at a process that has only its old connections", lowThroughput, (*world).hasOnlyOldConnections, (*world).untilOneConnectionDrains},
	{"a late email after silence", lateEmail, (*world).followsSilence, (*world).afterTimeouts},
	{"a late email at a slow provider", lateEmail, (*world).meetsSlowCommand, (*world).afterTimeouts},
	{"a late email while new connections fail", lateEmail, (*world).staysOnOpenConnections, (*world).untilBackupAfter},
	{"a late email behind a domain that one provider fails", lateEmail, (*world).waitsBehindFailingDomain, (*world).untilFailingDomainPasses},
	{"a throttled domain lowers the learned rate", lateEmail, (*world).sharesRateWithThrottledDomain, (*world).atTheLowestRate},
	{"an email is blamed for a rate limit", lateEmail, (*world).isBlamedForLimit, (*world).afterItsRetryDelays},
	{"a broken process holds the permitted connections", lateEmail, (*world).losesConnectionsToBrokenProcess, (*world).untilProcessIsRepaired},
	{"a false alarm at a limit", falseAlarm, (*world).meetsLimit, (*world).alarmWhileBacklogDrains},
	{"a false alarm after refused sessions", falseAlarm, (*world).followsRefusedSessions, (*world).alarmUntilNewSession},
	{"a false alarm after three failed recipients", falseAlarm, (*world).followsThreeFailedRecipients, (*world).alarmUntilRecipientsLeave},
	{"many attempts over one shared connection", manyAttempts, (*world).sharesOneConnection, (*world).attemptsOfEachProcess},
	{"many logins after an older session succeeds", manyLogins, (*world).followsOlderSession, (*world).loginsOfNewBackoffs},
	{"many logins at a provider that rejects them slowly", manyLogins, (*world).meetsSlowLogin, (*world).loginsAtShortBackoff},
	{"a refused email outlasts its campaign", endlessRetries, (*world).outlastsCampaign, (*world).attemptsAtShortestDelay},
}

// symptom is what a violation shows, if a known gap can show the same.
type symptom int

const (
	otherSymptom symptom = iota
	lateEmail
	lowThroughput
	falseAlarm
	manyAttempts
	manyLogins
	endlessRetries
)

// causesOf returns the gaps whose symptom and cause a violation has, however far it goes.
func (w *world) causesOf(v violation) (causes []gap) {
	for _, g := range gaps {
		if v.property != safety && g.symptom == v.symptom && g.holds(w, v) {
			causes = append(causes, g)
		}
	}
	return causes
}

// gapOf returns the name of the first gap that explains a violation within its bound, or "".
func (w *world) gapOf(v violation) string {
	for _, g := range w.causesOf(v) {
		if v.extent.isWithin(g.bound(w, v)) {
			return g.name
		}
	}
	return ""
}

// exceededBounds describes the gaps that would explain a violation, if it did not go so far.
func (w *world) exceededBounds(v violation) (text string) {
	for _, g := range w.causesOf(v) {
		text += fmt.Sprintf("; that is beyond the bound of the known gap %q: %s", g.name, v.extent.excess(g.bound(w, v)))
	}
	return text
}

// ofDial are the stages that only a new connection passes.
var ofDial = []stage{atGreeting, atEHLO, atAuth}

// aftermath is how long after its end a behaviour may be the cause of a violation.
const aftermath = maxWait

// lately is the time of a violation, and the time in which its cause may have ended.
func (v violation) lately() span { return span{v.from - aftermath, v.to} }

// anyCause looks at the behaviours that were in force lately.
func (w *world) anyCause(v violation, matches func(behaviour) bool) bool {
	return slices.ContainsFunc(w.Behaviours, func(b behaviour) bool { return b.during(v.lately()) && matches(b) })
}

// isImpaired reports that a server has lately refused the violation's email or its open sessions, was limited or slow,
// or still owed the reply to a final dot. Nothing excuses an email that is late for a server without any of this.
func (w *world) isImpaired(v violation, server int) bool {
	owesReply := slices.ContainsFunc(w.servers[server].attempts, func(a *attempt) bool {
		return a.unanswered() && a.dotAt+maxSilence < v.from && v.from < a.to
	})
	return w.StatedRate[server] > 0 || owesReply || w.anyCause(v, func(b behaviour) bool {
		isSlow := b.Action == delays && b.Delay > sec
		hinders := b.isTrouble() || b.isLimit() || b.Action == spoils || isSlow
		isConcerned := v.email == nil || b.concerns(v.email.recipient)
		return b.Server == server && isConcerned && hinders
	})
}

// reachesOnlyBackup: one process cannot use the primary, and the backup does not take the email in time.
func (w *world) reachesOnlyBackup(v violation) bool {
	cutOffFrom := func(server int) bool {
		return w.anyCause(v, func(b behaviour) bool { return b.Server == server && b.isOfOneProcess() })
	}
	reachesBackup := w.Backup && !cutOffFrom(backup)
	return v.server == primary && cutOffFrom(primary) && reachesBackup && w.isImpaired(v, backup)
}

// hasOnlyOldConnections: one process gets no new connection, and goes on sending over those that it had.
func (w *world) hasOnlyOldConnections(v violation) bool {
	return w.anyCause(v, func(b behaviour) bool {
		hindersDials := b.Action == blocks || slices.Contains(ofDial, b.Stage)
		stillSends := slices.ContainsFunc(w.servers[v.server].attempts, func(a *attempt) bool {
			return a.accepted && a.process == b.Process && a.from > b.From && b.during(a.span) && a.overlaps(v.lately())
		})
		return b.Server == v.server && b.isOfOneProcess() && hindersDials && stillSends
	})
}

// isBlamedForLimit: a rate limit has happened to hit the same email so often that the email looked like its cause.
func (w *world) isBlamedForLimit(v violation) bool {
	const (
		refusals   = 6
		retryDelay = 5 * time.Minute
	)
	n := 0
	for _, a := range v.email.attempts {
		if a.server == v.server && a.cause.MaxEmails > 0 && a.to <= v.from && a.to > v.from-retryDelay {
			n++
		}
	}
	return n >= refusals
}

// followsSilence: a provider has left a client waiting, and would have done so in any process with this email. Silence
// above a limit of connections does not count.
func (w *world) followsSilence(v violation) bool {
	concernsEmail := func(b behaviour) bool { return !b.isOfOneProcess() && !b.isLimit() && b.concerns(v.email.recipient) }
	wasSilent := w.anyCause(v, func(b behaviour) bool { return b.Action == hangs && b.Stage == atDot && concernsEmail(b) })
	for _, s := range slices.Concat(w.servers[primary].silences, w.servers[backup].silences) {
		if s.overlaps(v.lately()) && concernsEmail(s.cause) {
			wasSilent = true
		}
	}
	return wasSilent && w.isImpaired(v, v.server)
}

// meetsSlowCommand: a provider needed so long for one command that it looked silent. That timeout may have cost the
// email a retry delay, although no server has seen its recipient.
func (w *world) meetsSlowCommand(v violation) bool {
	const retryDelay = time.Minute
	v.from = max(v.email.requested, v.from-retryDelay)
	wasSlow := w.anyCause(v, func(b behaviour) bool {
		return b.Action == delays && b.Delay >= maxSilence && b.concerns(v.email.recipient)
	})
	return wasSlow && w.isImpaired(v, v.server)
}

// staysOnOpenConnections: the backup would have taken the email, but the primary went on accepting over its open
// connections. It left new ones waiting or ended them without a reply, as a server at its limit of connections does.
func (w *world) staysOnOpenConnections(v violation) bool {
	dialHung := slices.ContainsFunc(w.servers[primary].silences, func(s *silence) bool {
		return s.overlaps(v.span) && slices.Contains(ofDial, s.cause.Stage)
	})
	dialEnded := slices.ContainsFunc(w.Behaviours, func(b behaviour) bool {
		endsDials := b.Action == blocks || (b.Action == resets && slices.Contains(ofDial, b.Stage))
		return b.Server == primary && b.during(v.span) && endsDials && !b.isLimit()
	})
	accepted := slices.ContainsFunc(w.servers[primary].attempts, func(a *attempt) bool { return a.accepted && a.overlaps(v.span) })
	isBeforeBackupAfter := v.from < v.email.requested+w.backupAfter
	return v.server == backup && (dialHung || dialEnded) && accepted && isBeforeBackupAfter
}

// waitsBehindFailingDomain: the provider that would have taken the email fails another domain, whose backlog is ahead of
// the email, and the other provider is in no state to drain that backlog.
func (w *world) waitsBehindFailingDomain(v violation) bool {
	hasBacklog := w.anyCause(v, func(b behaviour) bool {
		if b.Server != v.server || !b.isTrouble() || b.concerns(v.email.recipient) {
			return false
		}
		ahead := 0
		for _, e := range w.emails {
			waits := e.requested <= v.from && (!e.isSettled() || e.changed > v.from)
			if b.concerns(e.recipient) && e.goesBefore(v.email) && waits {
				ahead++
			}
		}
		return ahead >= prefetched
	})
	return hasBacklog && w.Backup && w.isImpaired(v, primary+backup-v.server)
}

// sharesRateWithThrottledDomain: the provider has a rate limit that nobody has set, and also throttles other recipients
// at any rate.
func (w *world) sharesRateWithThrottledDomain(v violation) bool {
	hasLimit := w.anyCause(v, func(b behaviour) bool { return b.Server == v.server && b.MaxEmails > 0 })
	throttlesOthers := w.anyCause(v, func(b behaviour) bool {
		return b.Server == v.server && !b.concerns(v.email.recipient) && b.soundsLikeThrottle()
	})
	return hasLimit && throttlesOthers && w.StatedRate[v.server] == 0
}

func (b behaviour) soundsLikeThrottle() bool {
	return strings.HasPrefix(b.Reply, "421") || strings.HasPrefix(b.Reply, "454") || (b.Reply != "" && meaningOf(b.Reply) == tooFast)
}

// losesConnectionsToBrokenProcess: the provider limits its connections, and counts those that it leaves hanging for one
// process.
func (w *world) losesConnectionsToBrokenProcess(v violation) bool {
	hanging := 0
	for _, s := range w.servers[v.server].silences {
		if s.cause.isOfOneProcess() && s.overlaps(v.span) {
			hanging++
		}
	}
	return w.anyCause(v, func(b behaviour) bool {
		return b.Server == v.server && b.MaxConnections > 0 && hanging >= b.MaxConnections
	})
}

// meetsLimit: the accused provider has refused requests above its limit of the rate or of connections, or has left them
// waiting.
func (w *world) meetsLimit(v violation) bool {
	s := w.servers[v.server]
	refused := slices.ContainsFunc(s.limitedAt, func(at time.Duration) bool { return v.lately().overlaps(instant(at)) })
	leftWaiting := slices.ContainsFunc(s.silences, func(wait *silence) bool { return wait.cause.isLimit() && wait.overlaps(v.lately()) })
	return refused || leftWaiting
}

// followsRefusedSessions: the accused provider refused the rest of its open sessions, and new ones took seconds.
func (w *world) followsRefusedSessions(v violation) bool {
	refused := w.anyCause(v, func(b behaviour) bool { return b.Server == v.server && b.Action == spoils })
	slowLogin := w.anyCause(v, func(b behaviour) bool {
		return b.Server == v.server && b.Delay > sec && b.Action == delays && slices.Contains(beforeRecipient, b.Stage)
	})
	return refused && slowLogin
}

// followsThreeFailedRecipients: one process has had failures for three recipients at the accused provider, and has then
// had no email accepted there for 5 s.
func (w *world) followsThreeFailedRecipients(v violation) bool {
	const (
		recipients = 3
		patience   = 5 * sec
		memory     = 2 * time.Minute
	)
	for process := 1; process <= w.Processes; process++ {
		own := slices.DeleteFunc(slices.Clone(w.servers[v.server].attempts), func(a *attempt) bool { return a.process != process })
		since := v.from - memory
		for _, a := range own {
			if a.accepted && a.to < v.from-sec { // a gauge or an alert shows a failure up to a second later
				since = max(since, a.from)
			}
		}
		failed := map[*email]bool{}
		for _, a := range own {
			hasFailed := !a.accepted || a.to > v.from
			if hasFailed && a.from >= since && a.from <= v.from-patience {
				failed[a.email] = true
			}
		}
		if len(failed) >= recipients {
			return true
		}
	}
	return false
}

// sharesOneConnection: several processes have one connection, which a 421 for this recipient alone keeps closing.
func (w *world) sharesOneConnection(v violation) bool {
	oneConnection := w.anyCause(v, func(b behaviour) bool { return b.Server == v.server && b.MaxConnections == 1 })
	closed := w.anyCause(v, func(b behaviour) bool {
		return b.Server == v.server && b.Only != "" && b.concerns(v.email.recipient) && strings.HasPrefix(b.Reply, "421")
	})
	return w.Processes > 1 && oneConnection && closed
}

// followsOlderSession: the provider has lately accepted an email that it had got before it began to reject logins.
func (w *world) followsOlderSession(v violation) bool { return w.olderSessions(v) > 0 }

func (w *world) olderSessions(v violation) (n int) {
	s := w.servers[v.server]
	for _, a := range s.attempts {
		isOlder := len(s.rejectedLogins) > 0 && a.from < s.rejectedLogins[0].at
		if a.accepted && isOlder && v.lately().overlaps(instant(a.to)) {
			n++
		}
	}
	return n
}

// meetsSlowLogin: the provider needs so long to reject a login that the dial has counted as timed out before.
func (w *world) meetsSlowLogin(v violation) bool {
	return w.anyCause(v, func(b behaviour) bool {
		return b.Server == v.server && b.Action == delays && b.Delay >= maxSilence && slices.Contains(beforeRecipient, b.Stage)
	})
}

// outlastsCampaign: a marketing email is still refused, and no other one has passed since its first refusals. The emails
// of other lanes do not count against it.
func (w *world) outlastsCampaign(v violation) bool {
	if v.email.mailType != contract.Marketing || len(v.email.attempts) <= w.enoughRefusals() {
		return false
	}
	since := v.email.attempts[w.enoughRefusals()].from
	campaignGoesOn := slices.ContainsFunc(w.servers[v.server].attempts, func(a *attempt) bool {
		return a.accepted && a.email.mailType == contract.Marketing && a.from > since
	})
	isRefused := w.anyCause(v, func(b behaviour) bool {
		costsNoAttempt := b.soundsLikeThrottle() || (b.Reply != "" && meaningOf(b.Reply) == sender)
		return b.Server == v.server && costsNoAttempt && b.concerns(v.email.recipient)
	})
	return isRefused && !campaignGoesOn
}
