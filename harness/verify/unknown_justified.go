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
		e.mails(func(m *Mail) {
			if e.Meta.Params[evidence.ParamPostfixLog] != "" { // the reader would hide a needless UNKNOWN
				for _, then := range e.whenUnknown(m) {
					checkUnknown(e, then, r)
				}
			} else if m.State() == unknown {
				checkUnknown(e, m, r)
			}
		})
	},
}

const needlessUnknown = "UNKNOWN, and nothing kept the system from knowing and recording the outcome of each attempt"

func checkUnknown(e *Evidence, m *Mail, r *Report) {
	r.Looked(1)
	if !e.outcomeUnknown(m) {
		if n := len(m.Attempts); n > 0 {
			r.Slowed(e.unrecorded(m, m.Attempts[n-1], e.Start), m.Key, "%s%s", needlessUnknown, e.stoppedDuring(m, m.Attempts[n-1]))
		} else {
			r.Slowed(e.overruns(m), m.Key, needlessUnknown)
		}
		return
	}
	if policy := e.policy(m); policy != "at-most-once" && !e.usedUp(m) && !m.MayBeCancelled() && !m.failedPermanently() && !m.expiredWhenUnknown() {
		r.Slowed(e.overruns(m), m.Key, "UNKNOWN after %d of %d attempts: policy %s sends again", m.Rows[0].Attempts, e.limit(m), policy)
	}
}

// whenUnknown returns the email as it was at each of its transitions to UNKNOWN. Its history begins when it was last
// revived, because what was resolved by then justifies nothing.
func (e *Evidence) whenUnknown(m *Mail) (all []*Mail) {
	first := 0
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if revives(tr) {
			first = i
		}
		if tr.To != stUnknown || tr.From == stUnknown {
			continue
		}
		attempts, _ := number(tr.New, e.Columns.Mails.Attempts)
		then := *m
		then.Rows = []*evidence.MailState{{Key: m.Key, State: unknown, Attempts: int(attempts)}}
		then.Transitions = m.Transitions[first : i+1]
		then.Attempts = nil
		for _, c := range e.claims(m) {
			if c.Order >= m.Transitions[first].Order && c.Order <= tr.Order {
				then.Attempts = append(then.Attempts, c.attempts...)
			}
		}
		all = append(all, &then)
	}
	return all
}

// failedPermanently reports a permanent failure, after which no policy sends again. The email is
// then UNKNOWN, not DEAD, if an earlier attempt is unresolved.
func (m *Mail) failedPermanently() bool { return slices.ContainsFunc(m.Attempts, failedPermanently) }

// expiredWhenUnknown reports an email that became UNKNOWN after the expiry that was asked for. No
// policy sends it again.
func (m *Mail) expiredWhenUnknown() bool {
	return !m.ExpiresAt.IsZero() && slices.ContainsFunc(m.Transitions, func(tr Transition) bool {
		return tr.To == stUnknown && tr.From != stUnknown && !tr.CommitAt.Before(m.ExpiresAt)
	})
}

// outcomeUnknown looks for an unresolved attempt in the ledger, or for a claim that lost its
// owner to a fault. The next worker cannot know how far that owner got.
func (e *Evidence) outcomeUnknown(m *Mail) bool {
	for _, a := range m.Attempts {
		// A server that disconnects inside an email may do it when the sender has written all of it.
		if e.unresolved(m, a, e.End) != "" || (a.Stage == "body" && !answered(a) && madeToFail(a)) {
			return true
		}
	}
	for _, c := range e.claims(m) {
		lost, at := e.ownerLost(c)
		inTime := func(a *evidence.Attempt) bool { return answered(a) && e.recordedBy(a) < at }
		if lost && !slices.ContainsFunc(c.attempts, inTime) || e.outlivedOwner(c) {
			return true
		}
	}
	return len(m.Transitions) == 0 && len(m.Attempts) < m.Rows[0].Attempts && e.workerAffected(e.Start, e.End)
}

// ownerLost reports when the process that owned a claim was killed or paused, or cut
// off from the database until the lease was over.
func (e *Evidence) ownerLost(c claim) (lost bool, at int64) {
	leaseOver := c.At + e.Meta.Lease.Nanoseconds()
	end := min(c.end, leaseOver) + sameInstant
	for _, name := range e.owners(c) {
		l := e.lives[name]
		if len(c.attempts) > 0 {
			l = l.withoutCleanExits()
		}
		if at, ok := l.interruptedAt(e.requested(c)-sameInstant, end); ok {
			return true, at
		}
	}
	if f := e.excusing(evidence.FailedWrite, func(f *evidence.Fault) bool { return f.Start <= end && f.End >= leaseOver-sameInstant }); f != nil {
		return true, f.Start
	}
	return false, 0
}

// outlivedOwner reports a claim that waited for the database while its process was killed. It
// was committed afterwards, and led to no attempt.
func (e *Evidence) outlivedOwner(c claim) bool {
	f := e.excusing(evidence.LateWrite, overlaps(c.At-askedBefore, c.At))
	return f != nil && len(c.attempts) == 0 && slices.ContainsFunc(e.senders, func(name string) bool {
		return slices.ContainsFunc(e.lives[name].deaths, func(at int64) bool { return at >= f.Start-sameInstant && at <= c.At })
	})
}

func (e *Evidence) usedUp(m *Mail) bool {
	return m.Rows[0].Attempts >= e.limit(m)
}
