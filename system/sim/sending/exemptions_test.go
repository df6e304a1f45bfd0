package sending

import (
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// wait is a time in which a server would have accepted an email, and did not get it.
type wait struct {
	*world
	span
	email  *email
	server int
}

// exemptions are the rightful waits. docs/system/delays.md has a row for each, with the same name.
var exemptions = []struct {
	name  string
	holds func(wait) bool
}{
	{"a forced provider", wait.otherIsForced},
	{"a permanent rejection", wait.hasVerdict},
	{"an unresolved attempt", wait.isUnresolved},
	{"its own retry delay", wait.inRetryDelay},
	{"a probe's backoff", wait.inBackoff},
	{"a backlog", wait.behindBacklog},
	{"its turn at the primary", wait.awaitsItsTurn},
	{"a slow domain", wait.domainIsSlow},
	{"a silent provider", wait.atSilentProvider},
}

// exemption returns the name of the first one that holds, or "".
func (w wait) exemption() string {
	for _, e := range exemptions {
		if e.holds(w) {
			return e.name
		}
	}
	return ""
}

// reaction is how long a process may take to notice a choice of the operator, or a row that is due.
const reaction = 2 * sec

func (w wait) otherIsForced() bool { return w.wasForced(1-w.server, span{w.from - reaction, w.to}) }

// anyAttempt looks at the email's attempts that began before the end of the wait.
func (w wait) anyAttempt(f func(*attempt) bool) bool {
	return slices.ContainsFunc(w.email.attempts, func(a *attempt) bool { return a.from <= w.to && f(a) })
}

// decides reports whether a server's replies count for the email's fate: the primary's, or a forced backup's.
func (w *world) decides(a *attempt) bool {
	return a.server == primary || w.wasForced(backup, span{a.from - w.sendDeadline, a.to})
}

// isFinal reports whether a reply ends the email. The backup's verdict holds only for the backup.
func (w *world) isFinal(a *attempt) bool {
	return a.means(badAddress) || a.means(verdict) && w.decides(a)
}

// hasVerdict includes a later verdict that would have been the same during the wait.
func (w wait) hasVerdict() bool {
	awaitsIt := slices.ContainsFunc(w.email.attempts, func(a *attempt) bool { return w.isFinal(a) && a.cause.From <= w.from })
	return awaitsIt || w.anyAttempt(func(a *attempt) bool { return w.isFinal(a) || a.means(verdict) && a.server == w.server })
}

func (w wait) isUnresolved() bool {
	return w.anyAttempt(func(a *attempt) bool {
		switch {
		case a.dotAt > 0 && w.overlaps(span{a.dotAt, a.to}):
			return true
		case !a.unanswered():
			return false
		}
		return w.Policy == delivery.AtMostOnce || w.Policy == delivery.Idempotent && a.server != w.server
	})
}

// maxSilence is how long an email waits for a reply before the final dot while another provider works.
const maxSilence = 10 * sec

// atSilentProvider: a provider that does not reply may only be slow, so an email waits for it up to SEND_DEADLINE if no
// other one would have taken it when it began to wait. Silence above a limit of connections is no such reason:
// the sender holds the permitted connections itself, and must release one.
func (w wait) atSilentProvider() bool {
	for server, s := range w.servers {
		for _, silent := range s.silences {
			mayBeOwn := silent.recipient == w.email.recipient || (silent.recipient == "" && silent.from >= w.email.requested)
			beyond := span{silent.from + maxSilence, min(silent.to, silent.from+w.sendDeadline)}
			if !mayBeOwn || silent.cause.isLimit() || beyond.to <= beyond.from || !w.overlaps(beyond) {
				continue
			}
			other := wait{w.world, span{silent.from - maxSilence, silent.from}, w.email, 1 - server}
			if !w.Backup || !other.wouldAccept() || other.isRestricted() {
				return true
			}
		}
	}
	return false
}

// fails reports an attempt that was neither accepted nor throttled, at a server whose replies count.
func (w *world) fails(a *attempt) bool {
	return !a.accepted && !a.cause.isLimit() && (w.decides(a) || a.unanswered())
}

// counts reports whether a failure may cost an attempt. A rejection of the sender does so only once the server has
// accepted another email since it first saw this one.
func (w *world) counts(a *attempt) bool {
	if !w.fails(a) || !a.means(sender) {
		return w.fails(a)
	}
	return slices.ContainsFunc(w.servers[a.server].attempts, func(other *attempt) bool {
		return other.accepted && other.to > a.email.attempts[0].from && other.to <= a.to
	})
}

// inRetryDelay: a failure makes an email wait for its delay, and the last attempt's failure ends it. That is no reason
// to wait for another server that would have accepted it at the time. A throttle excuses nothing: its delay is a part
// of maxWait, or else an email that is throttled now and then could wait for ever.
func (w wait) inRetryDelay() bool {
	failures := 0
	return w.anyAttempt(func(a *attempt) bool {
		if a.cause.isLimit() {
			return false
		}
		if w.counts(a) {
			failures++
		}
		then := wait{w.world, span{a.from - 5*sec, a.to + w.sendDeadline}, w.email, w.server}
		if a.server != w.server && !a.unanswered() && then.wouldAccept() && !then.isRestricted() {
			return false
		}
		usedUp := failures >= w.maxAttempts && w.email.isSettled()
		return usedUp || w.overlaps(span{a.to, a.to + w.retryDelay(failures) + reaction})
	})
}

// isRestricted reports that the server was not open to the email, or may have had no room for it.
func (w wait) isRestricted() bool {
	limited := slices.ContainsFunc(w.Behaviours, func(b behaviour) bool {
		return b.Server == w.server && b.isLimit() && b.during(w.span)
	})
	return limited || w.otherIsForced() || w.isUnresolved() || w.inBackoff()
}

// inBackoff: a server that rejects the login or the sender is asked again after a growing pause, because repeated
// logins can lock an account. So is one that has left several dots unanswered, one of them lately, because the next
// email may hang too. With a backup, silence at RCPT or DATA counts as well.
func (w wait) inBackoff() bool {
	const overdue, several = 10 * sec, 3
	var lastAccepted time.Duration
	for _, a := range w.servers[w.server].attempts {
		if a.accepted && a.to < w.from {
			lastAccepted = max(lastAccepted, a.to)
		}
	}
	unanswered, lately := 0, false
	for _, a := range w.servers[w.server].attempts {
		noticed := min(a.to, a.dotAt+overdue)
		switch {
		case w.Backup && a.dotAt == 0 && a.cause.Action == hangs && slices.Contains(withRecipient, a.cause.Stage):
			noticed = a.to
		case a.dotAt == 0, !a.unanswered() && a.to == noticed:
			continue
		}
		if w.overlaps(span{noticed, noticed + maxProbeBackoff}) {
			lately = true
		}
		stillAvoided := w.Backup && noticed > lastAccepted && noticed < w.to
		if stillAvoided || w.overlaps(span{noticed, a.to + maxProbeBackoff}) {
			unanswered++
		}
	}
	return unanswered >= several && lately || slices.ContainsFunc(w.servers[w.server].rejectedLogins, func(login rejectedLogin) bool {
		return w.overlaps(span{login.at, login.at + maxLoginBackoff})
	})
}

// The bounds that the manual promises. They are not the system's constants, so that a change there fails here.
const maxLoginBackoff, maxProbeBackoff = time.Minute, 30 * sec

// behindBacklog: the server is busy with emails that are at least as urgent, or has no connection left.
//
// Like the other causes, it need not last for the whole wait: an email may first wait its turn, and then for a failover.
func (w wait) behindBacklog() bool { return w.hasBacklog() || w.earlier().hasBacklog() }

func (w wait) earlier() wait {
	w.span = span{w.from - maxWait/2, w.to - maxWait/2}
	return w
}

func (w wait) hasBacklog() bool { return w.isBusy(w.server) || w.isCrowded() }

// awaitsItsTurn: the backup is not for a primary that is only busy, until the email is BACKUP_AFTER old. An urgent
// email has no such wait, and neither has one that the primary refuses.
func (w wait) awaitsItsTurn() bool {
	if w.server != backup || w.email.mailType == contract.Urgent || w.from >= w.email.requested+w.backupAfter {
		return false
	}
	return w.hasTurn() || w.earlier().hasTurn()
}

func (w wait) hasTurn() bool {
	refused := w.anyAttempt(func(a *attempt) bool { return a.server == primary && w.fails(a) && w.overlaps(a.span) })
	return !refused && w.isBusy(primary) && !w.wasForced(backup, instant(w.from))
}

// fewestSessions is how many sessions a backlog must use where the server allows any number.
const fewestSessions = 16

// maxSessions is how many sessions a lane has by default: 128 workers and 32 slow attempts.
const maxSessions = 160

// overlap is how many seconds of an attempt fall into the wait, and how long it lasted.
func (w wait) overlap(a *attempt) (seconds float64, lasted time.Duration) {
	end := min(a.to, w.end)
	return max(min(end, w.to)-max(a.from, w.from), 0).Seconds(), end - a.from
}

// isBusy reports that a third of a server's capacity was in use. A tenth is enough for the backup while the primary
// refuses, because the emails for which it has no room then wait in a retry queue, and let others try the primary.
func (w wait) isBusy(server int) bool {
	share := 1.0 / 3
	if server == backup && !(wait{w.world, w.span, w.email, primary}).wouldAccept() {
		share = 1.0 / 10
	}
	sent := 0.0
	for _, a := range w.servers[server].attempts {
		isWork := a.isWork() || server == w.server && w.isScheduled(a)
		if seconds, lasted := w.overlap(a); seconds > 0 && a.email.rank() <= w.email.rank() && isWork {
			sent += seconds / lasted.Seconds()
		}
	}
	return sent > 0 && sent >= w.capacity(server)*(w.to-w.from).Seconds()*share
}

// isCrowded reports that slow attempts held half of the connections that the server allows, or all that a lane has.
func (w wait) isCrowded() bool {
	held := 0.0
	for _, a := range w.servers[w.server].attempts {
		if seconds, lasted := w.overlap(a); lasted >= slowAttempt {
			held += seconds / (w.to - w.from).Seconds()
		}
	}
	return w.hung(w.server) >= maxSessions || slices.ContainsFunc(w.Behaviours, func(b behaviour) bool {
		allowed := b.MaxConnections
		if b.greetsLate() {
			allowed = 1
		}
		return b.Server == w.server && b.during(w.span) && allowed > 0 && held >= float64(allowed)/2
	})
}

// domainIsSlow: the server took over a second for each email to this domain, and had at least one of them on average.
func (w wait) domainIsSlow() bool {
	domain := w.email.recipient[strings.IndexByte(w.email.recipient, '@'):]
	held := 0.0
	for _, a := range w.servers[w.server].attempts {
		if seconds, lasted := w.overlap(a); a.accepted && lasted > sec && strings.HasSuffix(a.email.recipient, domain) {
			held += seconds / (w.to - w.from).Seconds()
		}
	}
	return held >= 1
}

// greetsLate reports a server that looks like one at its limit of connections.
func (b behaviour) greetsLate() bool {
	return b.Action == delays && b.Delay > sec && (b.Stage == atGreeting || b.Stage == atEHLO)
}

// slowAttempt is how long an attempt must hold its connection to keep even an urgent email from it.
const slowAttempt = 5 * sec

// isWork reports that an attempt brings its email nearer to its end, or still may.
func (a *attempt) isWork() bool {
	return a.cause.Action == "" || a.means(verdict) || a.means(badAddress)
}

// isScheduled reports one of the attempts to which each email has a right, unless it was throttled. It takes a place in
// a backlog even if it fails, because nobody can know that beforehand.
func (w *world) isScheduled(a *attempt) bool {
	return !a.cause.isLimit() && slices.Index(a.email.attempts, a) < w.maxAttempts
}

// rateIsRemembered is how long a sender may keep to a rate limit that is gone.
const rateIsRemembered = 5 * time.Minute

// capacity is the lowest number of emails per second that a server allowed during the wait.
func (w wait) capacity(server int) float64 {
	sessions := fewestSessions
	emailTime := dotTime
	rate := w.StatedRate[server]
	for _, b := range w.Behaviours {
		during := w.span
		if b.MaxEmails > 0 {
			during.from -= rateIsRemembered
		}
		switch {
		case b.Server != server || !b.during(during) || b.concernsOldSessions():
		case b.MaxConnections > 0:
			sessions = min(sessions, b.MaxConnections-w.hung(server))
		case b.MaxEmails > 0 && (rate == 0 || float64(b.MaxEmails)/b.Window.Seconds() < rate):
			rate = float64(b.MaxEmails) / b.Window.Seconds()
		case b.greetsLate():
			sessions = 1
			emailTime += b.Delay
		default:
			emailTime += b.Delay
		}
	}
	bySessions := float64(sessions) / emailTime.Seconds()
	if rate == 0 {
		return bySessions
	}
	return min(rate, bySessions)
}

// hung is the number of a server's connections that had a dot without a reply for the whole wait or longer.
func (w wait) hung(server int) (n int) {
	for _, a := range w.servers[server].attempts {
		if a.dotAt > 0 && w.overlaps(span{a.dotAt, a.to}) && a.to-a.dotAt >= w.to-w.from {
			n++
		}
	}
	return n
}

// wouldAccept reports that the server would have accepted the email at any time of the wait.
func (w wait) wouldAccept() bool {
	if slices.Contains(w.NoSuchUser, w.email.recipient) || slices.ContainsFunc(w.servers[w.server].exhausted, w.overlaps) {
		return false
	}
	return !slices.ContainsFunc(w.Behaviours, func(b behaviour) bool {
		switch {
		case b.Server != w.server || !b.during(w.span) || b.concernsOldSessions():
			return false
		case b.MaxConnections > 0:
			return w.hung(w.server) >= b.MaxConnections
		}
		return b.concerns(w.email.recipient) && b.Action != delays && !b.isLimit()
	})
}
