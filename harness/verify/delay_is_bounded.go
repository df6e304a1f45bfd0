package verify

import (
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// delayIsBounded covers what on-time excuses: the time of a fault of the mail server.
var delayIsBounded = Check{
	Name:      "delay-is-bounded",
	Statement: "Some faults of the mail server, such as scarce connections or a silent domain, state a maximum delay. From such a fault on, at most two emails take longer than that from their row to the mail server. Marketing is exempt, and so is the domain that the fault sets out to block.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		var late []wait
		var bound string
		var longest, itsLimit time.Duration
		for _, m := range e.Mails.All {
			taken := m.firstTaken()
			if !m.isDueAtOnce() || taken == nil || isBlocked(e.faults, taken) {
				continue
			}
			due := m.Transitions[0].At
			limit, cause := delayBound(e.faults, taken.From)
			if limit == 0 || e.delays.brokenBetween(m, due, taken.From, serverDatabase, serverBroker) {
				continue
			}
			r.Looked(1)
			waited := time.Duration(taken.From - due)
			if waited > longest {
				longest = waited
				itsLimit = limit
			}
			if waited > limit {
				late = append(late, wait{m.Key, waited, taken.From})
				bound = fmt.Sprintf("%s may delay it by %s", cause, limit)
			}
		}
		if longest > 0 {
			r.Measure("longest delay under a fault that bounds it", longest.Seconds(), "s", fmt.Sprintf("limit %s, for all but two emails", itsLimit))
		}
		if len(late) >= minLateUntouched {
			w := late[len(late)-1]
			r.Missed(w.until-w.lasted.Nanoseconds(), w.until, w.key, "%d emails were late; this one reached the mail server after %s, and %s",
				len(late), w.lasted.Round(time.Millisecond), bound)
		}
	},
}

// isBlocked reports that a fault has blocked the domain of an attempt's recipient.
func isBlocked(faults faultLog, a *evidence.Attempt) bool {
	return slices.ContainsFunc(faults, func(f evidence.Fault) bool {
		return f.BlockedDomain != "" && f.BlockedDomain == domain(a.Recipient)
	})
}

// delayBound returns the longest [evidence.Harm.MaxDelay] of the mail server's faults that had begun by a time, and its fault.
// It returns 0 if there was none, or if one of them has no bound.
func delayBound(faults faultLog, until int64) (limit time.Duration, cause string) {
	for i := range faults {
		f := &faults[i]
		if !mayHaveActed(f) || !f.Breaks(serverMail) || f.Start > until {
			continue
		}
		if f.MaxDelay == 0 {
			return 0, ""
		}
		if f.MaxDelay > limit {
			limit = f.MaxDelay
			cause = f.Name
		}
	}
	return limit, cause
}
