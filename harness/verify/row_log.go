package verify

import (
	"fmt"
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// leaseEnd returns when the lease of a claim or of its extension ends, on the run's time base. Without such a
// column, it adds the configured lease to the commit.
func (e *Evidence) leaseEnd(claim *Transition) (int64, error) {
	column := e.Columns.Mails.LockedUntil
	if column == "" {
		return claim.At + e.Meta.Lease.Nanoseconds(), nil
	}
	until, err := parsePGTime(claim.New[column])
	if err != nil {
		return 0, err
	}
	return e.Monotonic(until), nil
}

// requested is when Postgres received a claim. Postgres commits it also if its process dies after
// that: on a busy machine, 118 ms after the death.
func (e *Evidence) requested(c claim) int64 {
	until, err := e.leaseEnd(c.Transition)
	if err != nil {
		return c.At // dot-within-lease reports the error
	}
	return min(c.At, max(until-e.Meta.Lease.Nanoseconds(), c.At-askedBefore))
}

// began is when the statement of a transition began. On a busy machine that is long before its commit.
func (e *Evidence) began(tr *Transition) int64 {
	if at, err := parsePGTime(tr.New["changed_at"]); err == nil {
		return min(tr.At, e.Monotonic(at))
	}
	return tr.At
}

// leftToLease reports a claim whose worker recorded no outcome.
func (e *Evidence) leftToLease(c claim) bool {
	until, err := e.leaseEnd(c.Transition)
	return err == nil && c.end+sameInstant >= until
}

func (e *Evidence) reachedLimit(c claim) bool {
	return c.end-e.requested(c)+sameInstant >= e.sendLimit()
}

// shortestTimeout is the shortest of the timeouts before an email's final dot: the wait for a new session.
const shortestTimeout = int64(2 * time.Second)

// timedOutBeforeDot reports a claim that wrote no final dot, and lasted long enough for a timeout of its connection.
func (e *Evidence) timedOutBeforeDot(c claim) bool {
	wroteDot := slices.ContainsFunc(c.attempts, func(a *evidence.Attempt) bool { return a.DotAt > 0 })
	return !wroteDot && c.end-e.requested(c) >= shortestTimeout
}

// overrun returns the span of a claim that lasted long enough for a timeout to end it: that of its connection, its
// attempt, its reply or its lease, or the log reader's. It is zero for any other claim, whose worker knew the outcome.
func (e *Evidence) overrun(c claim) evidence.Span {
	if c.next == stSent {
		return evidence.Span{}
	}
	began := c.At
	if until, err := e.leaseEnd(c.Transition); err == nil { // a claim may commit long after its lease has begun
		began = min(began, until-e.Meta.Lease.Nanoseconds())
	}
	limit := min(e.sendLimit(), e.Meta.Lease.Nanoseconds())
	if e.replyDeadline > 0 {
		limit = min(limit, e.replyDeadline.Nanoseconds())
	}
	takenByReader := c.settled != nil && e.isEarlyAbsence(c.settled)
	if c.end-began+sameInstant < limit && !e.timedOutBeforeDot(c) && !takenByReader {
		return evidence.Span{}
	}
	return between(began, c.end)
}

// overrunOf is [Evidence.overrun] for the claim of an attempt.
func (e *Evidence) overrunOf(m *Mail, a *evidence.Attempt) evidence.Span {
	if c := ownClaim(e.claims(m), a); c != nil {
		return e.overrun(*c)
	}
	return evidence.Span{}
}

// overruns returns the span of all such claims of the email.
func (e *Evidence) overruns(m *Mail) evidence.Span { return e.overrunsSince(m, e.Start) }

// overrunsSince leaves out the claims that had ended by then.
func (e *Evidence) overrunsSince(m *Mail, since int64) (all evidence.Span) {
	from := int64(math.MaxInt64)
	for _, c := range e.claims(m) {
		if one := e.overrun(c); one != (evidence.Span{}) && c.end >= since {
			from = min(from, one.From)
			all = between(from, one.To)
		}
	}
	return all
}

// isUncounted reports a claim whose end has taken its attempt back.
func isUncounted(e *Evidence, c claim) bool {
	if c.settled == nil {
		return false
	}
	before, ok1 := number(c.New, e.Columns.Mails.Attempts)
	after, ok2 := number(c.settled.New, e.Columns.Mails.Attempts)
	return ok1 && ok2 && after < before
}

// costNothing reports a claim that led to no attempt, and whose attempt the row does not
// count.
func (e *Evidence) costNothing(c claim) bool { return len(c.attempts) == 0 && isUncounted(e, c) }

// recovers reports a change by which the sweeper takes care of a row.
func (e *Evidence) recovers(tr *Transition) bool {
	before, _ := number(tr.Before, e.Columns.Mails.Recoveries)
	after, known := number(tr.New, e.Columns.Mails.Recoveries)
	return known && after > before
}

// isEarlyAbsence reports the transition by which the log reader ends an email's wait for its retry delay or its lease.
func (e *Evidence) isEarlyAbsence(tr *Transition) bool {
	_, isKnown := tr.New[columnDotToken]
	isWaiting := tr.From == stFailed || tr.From == stSending
	return isWaiting && tr.To == stPending && isKnown && e.Meta.Params[evidence.ParamPostfixLog] != ""
}

// limit returns the configured number of attempts, or the last one that a replay or the
// reconciler set. Otherwise it does not trust the row's limit.
func (e *Evidence) limit(m *Mail) int {
	limit := e.Meta.MaxAttempts
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if !revives(tr) {
			continue
		}
		if n, ok := number(tr.New, e.Columns.Mails.Limit); ok {
			limit = int(n)
		}
	}
	return limit
}

func (e *Evidence) describe(c claim) string {
	what := "never reached the mail server"
	if n := len(c.attempts); n > 0 {
		a := c.attempts[n-1]
		what = fmt.Sprintf("ended as attempt %d at stage %q, %s", a.ID, a.Stage, replyOf(a))
	}
	became := "its row became " + c.next
	if c.next == stSending {
		became = "another worker claimed its row"
	}
	return fmt.Sprintf("the attempt that was claimed at %s (number %s) %s; %s after %s",
		e.ms(c.At), c.New[e.Columns.Mails.Attempts], what, became, time.Duration(c.end-c.At).Round(time.Millisecond))
}

// The columns that an early proof of absence depends on. A release without dot_token makes no such proof.
const (
	columnDotToken  = "dot_token"
	columnChangedAt = "changed_at"
)
