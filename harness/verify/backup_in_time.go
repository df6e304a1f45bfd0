package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// The promises of docs/system/pauses.md.
const (
	// stallLimit is how long an email waits for a primary that accepts nothing.
	stallLimit = 5 * time.Second
	// urgentTurn and defaultTurn are how long an email waits for a primary that goes on accepting.
	urgentTurn, defaultTurn = 5 * time.Second, 5 * time.Minute
	// silenceLimit is how long an attempt waits for a silent primary before its final dot.
	silenceLimit = 10 * time.Second
	// probeLimit is how long after a repair the next probe comes.
	probeLimit = 4 * time.Second
)

const (
	// reactionTime is added to each promise, for a dial, a claim and the way through the queue.
	reactionTime = 2 * time.Second
	// timePerEmail is added for each email that the provider took meanwhile, because a backlog does not leave at once.
	timePerEmail = 20 * time.Millisecond
)

var backupTakesOver = Check{
	Name:      "backup-takes-over",
	Statement: "An email goes to the backup at once after the primary has deferred it, and after 5 s in which the primary has accepted nothing. At a busy primary it waits for BACKUP_AFTER, or 5 s if it is urgent. An attempt at a silent primary ends after 10 s. Each limit gets 2 s more, and 20 ms for each email that the backup took meanwhile. None holds in a fault of the backup, or for 35 s after it.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		atPrimary := acceptanceTimes(e.Attempts, false)
		atBackup := acceptanceTimes(e.Attempts, true)
		for _, m := range e.Mails.All {
			taken := m.firstTaken()
			if !m.isDueAtOnce() || taken == nil {
				continue
			}
			due := m.Transitions[0].At
			mayAvoidBackup := e.faults.ofServer(evidence.BackupProvider, overlaps(due-maxAvoidance, taken.From)) != nil
			if mayAvoidBackup || e.delays.brokenBetween(m, due, taken.From, serverDatabase, serverBroker) {
				continue
			}
			r.Looked(1)
			limit := earliestLeaveLimit(e.config, m, taken, atPrimary)
			if late := time.Duration(taken.From - limit.at); late > allowance(atBackup, limit.at, taken.From) {
				r.Missed(limit.at, taken.From, m.Key, "it reached a provider after %s, which is %s after %s",
					time.Duration(taken.From-due).Round(time.Millisecond), late.Round(time.Millisecond), limit.event)
			}
		}
	},
}

// leaveLimit is when an email may no longer wait for the primary.
type leaveLimit struct {
	at    int64
	event string // what had happened by then
}

// earliestLeaveLimit returns the earliest limit, unless an attempt was still waiting for a silent primary then.
func earliestLeaveLimit(config *systemConfig, m *Mail, taken *evidence.Attempt, atPrimary []int64) leaveLimit {
	due := m.Transitions[0].At
	turn := turnAtPrimary(config, m)
	limit := leaveLimit{due + int64(turn), "it had waited " + turn.String() + " for its turn at the primary"}
	if at := endOfLull(atPrimary, due, stallLimit); at < limit.at {
		limit = leaveLimit{at, "the primary had accepted nothing for " + stallLimit.String()}
	}
	for _, a := range m.Attempts {
		isDeferral := refused(a) && !aboutSender(a) && !failedPermanently(a)
		if isDeferral && a.To < limit.at {
			limit = leaveLimit{a.To, "the primary had deferred it"}
		}
	}
	for _, c := range m.claims() {
		abortAt := min(c.end, c.At+int64(silenceLimit))
		hung := min(c.end, taken.From)-c.At > slowAttempt
		if hung && c.At < limit.at+int64(reactionTime) && abortAt > limit.at {
			limit = leaveLimit{abortAt, "its attempt at the primary had to end"}
		}
	}
	return limit
}

// turnAtPrimary takes BACKUP_AFTER from the variables that the harness gave the services.
func turnAtPrimary(config *systemConfig, m *Mail) time.Duration {
	if m.terms.Urgent {
		return urgentTurn
	}
	if turn, err := time.ParseDuration(config.variable("BACKUP_AFTER")); err == nil {
		return turn
	}
	return defaultTurn
}

// acceptanceTimes returns when the primary or the backup accepted each email that is no marketing, in order.
func acceptanceTimes(attempts []evidence.Attempt, byBackup bool) (times []int64) {
	for i := range attempts {
		a := &attempts[i]
		if accepted(a) && a.Backup == byBackup && !isSMS(a) && !strings.HasPrefix(a.Key, campaignName("")) {
			times = append(times, a.To)
		}
	}
	slices.Sort(times)
	return times
}

// endOfLull returns when, from a time on, none of the sorted times has come for so long.
func endOfLull(times []int64, from int64, lull time.Duration) int64 {
	first, _ := slices.BinarySearch(times, from)
	for _, at := range times[first:] {
		if at-from > int64(lull) {
			break
		}
		from = at
	}
	return from + int64(lull)
}

// allowance is by how much an email may miss a limit at from, if a provider took other emails at these sorted times.
func allowance(times []int64, from, to int64) time.Duration {
	first, _ := slices.BinarySearch(times, from)
	last, _ := slices.BinarySearch(times, to)
	return reactionTime + time.Duration(max(0, last-first))*timePerEmail
}

var backupHasAReason = Check{
	Name:      "backup-has-a-reason",
	Statement: "An email goes to the backup only after it has waited for its turn, or after a fault of the primary. Once a primary that was down or silent works again, new emails return to it within 4 s, and 2 s more. After rejections or lost replies that may take 35 s.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		var unanswered spans
		for i := range e.Attempts {
			if a := &e.Attempts[i]; a.DotAt > 0 && !isSMS(a) && (!answered(a) || a.To-a.From > int64(reactionTime)) {
				unanswered = append(unanswered, span{from: a.From, to: a.To + maxAvoidance})
			}
		}
		for _, m := range e.Mails.All {
			taken := m.firstTaken()
			if !m.isDueAtOnce() || taken == nil || !taken.Backup {
				continue
			}
			r.Looked(1)
			due := m.Transitions[0].At
			waited := time.Duration(taken.From - due)
			// The row's age counts from the beginning of its transaction, which follows the first request.
			hadItsTurn := time.Duration(taken.From-e.Mails.Lifetime(m.Key).From) >= turnAtPrimary(e.config, m)
			followsLostReply := slices.ContainsFunc(unanswered, func(s span) bool { return s.from <= taken.From && s.to >= due })
			if hadItsTurn || followsLostReply || mayAvoidPrimary(e.faults, due, taken.From) || e.delays.brokenBetween(m, due, taken.From) {
				continue
			}
			r.Slowed(between(due, taken.From), m.Key, "it went to the backup after %s, although the primary worked, and its turn there lasts %s",
				waited.Round(time.Millisecond), turnAtPrimary(e.config, m))
		}
	},
}

// mayAvoidPrimary reports a fault of the primary in [from, to], or so shortly before that no probe need have followed.
func mayAvoidPrimary(faults faultLog, from, to int64) bool {
	return faults.ofServer(serverMail, func(f *evidence.Fault) bool {
		switch f.Effect {
		case evidence.Slow:
			return false
		case evidence.Down, evidence.Stalled:
			return overlaps(from-int64(probeLimit+reactionTime), to)(f)
		default:
			return overlaps(from-maxAvoidance, to)(f)
		}
	}) != nil
}
