package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

var unknownJustified = Check{
	Name:      "unknown-justified",
	Statement: "An email is UNKNOWN only if the outcome of an attempt could not be known or recorded, and the policy allows no other attempt.",
	IfEmpty:   EmptyPasses,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if e.config.Params[evidence.ParamPostfixLog] != "" { // the reader would hide a needless UNKNOWN
				for _, then := range whenUnknown(e.Columns.Mails, m) {
					checkUnknown(e, then, r)
				}
			} else if m.State() == unknown {
				checkUnknown(e, m, r)
			}
		}
	},
}

const needlessUnknown = "UNKNOWN, and nothing kept the system from knowing and recording the outcome of each attempt"

func checkUnknown(e *Evidence, m *Mail, r *Report) {
	r.Looked(1)
	if !outcomeUnknown(e, m) {
		if n := len(m.Attempts); n > 0 {
			r.Slowed(e.excuses.unrecorded(m, m.Attempts[n-1], e.clock.start), m.Key, "%s%s", needlessUnknown, e.excuses.stoppedDuring(m, m.Attempts[n-1]))
		} else {
			r.Slowed(e.rows.overruns(m), m.Key, needlessUnknown)
		}
		return
	}
	if policy := e.config.policy(m); policy != "at-most-once" && !usedUp(e.rows, m) && !m.MayBeCancelled() && !hasFailedPermanently(m) && !expiredWhenUnknown(m) {
		r.Slowed(e.rows.overruns(m), m.Key, "UNKNOWN after %d of %d attempts: policy %s sends again", m.Rows[0].Attempts, e.rows.attemptLimit(m), policy)
	}
}

// whenUnknown returns the email as it was at each of its transitions to UNKNOWN. Its history begins when it was last
// revived, because what was resolved by then justifies nothing.
func whenUnknown(columns MailColumns, m *Mail) (all []*Mail) {
	first := 0
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if revives(tr) {
			first = i
		}
		if tr.To != stUnknown || tr.From == stUnknown {
			continue
		}
		attempts, _ := number(tr.New, columns.Attempts)
		then := *m
		then.Rows = []*evidence.MailState{{Key: m.Key, State: unknown, Attempts: int(attempts)}}
		then.Transitions = m.Transitions[first : i+1]
		then.Attempts = nil
		for _, c := range m.claims() {
			if c.Order >= m.Transitions[first].Order && c.Order <= tr.Order {
				then.Attempts = append(then.Attempts, c.attempts...)
			}
		}
		all = append(all, &then)
	}
	return all
}

// hasFailedPermanently reports a permanent failure, after which no policy sends again. The email is
// then UNKNOWN, not DEAD, if an earlier attempt is unresolved.
func hasFailedPermanently(m *Mail) bool { return slices.ContainsFunc(m.Attempts, failedPermanently) }

// expiredWhenUnknown reports an email that became UNKNOWN after the expiry that was asked for. No
// policy sends it again.
func expiredWhenUnknown(m *Mail) bool {
	return !m.ExpiresAt.IsZero() && slices.ContainsFunc(m.Transitions, func(tr Transition) bool {
		return tr.To == stUnknown && tr.From != stUnknown && !tr.CommitAt.Before(m.ExpiresAt)
	})
}

// outcomeUnknown looks for an unresolved attempt in the ledger, or for a claim that lost its
// owner to a fault. The next worker cannot know how far that owner got.
func outcomeUnknown(e *Evidence, m *Mail) bool {
	for _, a := range m.Attempts {
		// A server that disconnects inside an email may do it when the sender has written all of it.
		if e.excuses.unresolved(m, a, e.clock.end) != "" || (a.Stage == "body" && !answered(a) && madeToFail(a)) {
			return true
		}
	}
	for _, c := range m.claims() {
		lost, at := ownerLost(e, c)
		inTime := func(a *evidence.Attempt) bool { return answered(a) && e.excuses.recordedBy(a) < at }
		lostBeforeOutcome := lost && !slices.ContainsFunc(c.attempts, inTime)
		if lostBeforeOutcome || outlivedOwner(e.faults, e.processes, c) {
			return true
		}
	}
	return len(m.Transitions) == 0 && len(m.Attempts) < m.Rows[0].Attempts && e.delays.workerAffected(e.clock.start, e.clock.end)
}

// ownerLost reports when the process that owned a claim was killed or paused, or cut
// off from the database until the lease was over.
func ownerLost(e *Evidence, c claim) (lost bool, at int64) {
	leaseOver := c.At + e.config.Lease.Nanoseconds()
	end := min(c.end, leaseOver) + sameInstant
	for _, name := range e.processes.owners(c) {
		l := e.processes.lives[name]
		if len(c.attempts) > 0 {
			l = l.withoutCleanExits()
		}
		if at, ok := l.interruptedAt(e.rows.requested(c)-sameInstant, end); ok {
			return true, at
		}
	}
	if f := e.faults.excusing(evidence.FailedWrite, func(f *evidence.Fault) bool { return f.Start <= end && f.End >= leaseOver-sameInstant }); f != nil {
		return true, f.Start
	}
	return false, 0
}

// outlivedOwner reports a claim that waited for the database while its process was killed. It
// was committed afterwards, and led to no attempt.
func outlivedOwner(faults faultLog, processes *processLog, c claim) bool {
	f := faults.excusing(evidence.LateWrite, overlaps(c.At-askedBefore, c.At))
	return f != nil && len(c.attempts) == 0 && slices.ContainsFunc(processes.senders, func(name string) bool {
		return slices.ContainsFunc(processes.lives[name].deaths, func(at int64) bool { return at >= f.Start-sameInstant && at <= c.At })
	})
}

func usedUp(rows *rowLog, m *Mail) bool {
	return m.Rows[0].Attempts >= rows.attemptLimit(m)
}
