package verify

import (
	"fmt"
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// rowLog reads the claims, leases and counters of the emails' rows from their transitions in the write-ahead log.
type rowLog struct {
	clock   runClock
	config  *systemConfig
	columns MailColumns
}

// leaseEnd returns when the lease of a claim or of its extension ends, on the run's time base. Without such a
// column, it adds the configured lease to the commit.
func (rows *rowLog) leaseEnd(claim *Transition) (int64, error) {
	column := rows.columns.LockedUntil
	if column == "" {
		return claim.At + rows.config.Lease.Nanoseconds(), nil
	}
	until, err := parsePGTime(claim.New[column])
	if err != nil {
		return 0, err
	}
	return rows.clock.monotonic(until), nil
}

// requested is when Postgres received a claim. Postgres commits it also if its process dies after
// that: on a busy machine, 118 ms after the death.
func (rows *rowLog) requested(c claim) int64 {
	until, err := rows.leaseEnd(c.Transition)
	if err != nil {
		return c.At // dot-within-lease reports the error
	}
	return min(c.At, max(until-rows.config.Lease.Nanoseconds(), c.At-askedBefore))
}

// began is when the statement of a transition began. On a busy machine that is long before its commit.
func (rows *rowLog) began(tr *Transition) int64 {
	if at, err := parsePGTime(tr.New["changed_at"]); err == nil {
		return min(tr.At, rows.clock.monotonic(at))
	}
	return tr.At
}

// leftToLease reports a claim whose worker recorded no outcome.
func (rows *rowLog) leftToLease(c claim) bool {
	until, err := rows.leaseEnd(c.Transition)
	return err == nil && c.end+sameInstant >= until
}

func (rows *rowLog) reachedLimit(c claim) bool {
	return c.end-rows.requested(c)+sameInstant >= rows.config.sendLimit()
}

// shortestTimeout is the shortest of the timeouts before an email's final dot: the wait for a new session.
const shortestTimeout = int64(2 * time.Second)

// timedOutBeforeDot reports a claim that wrote no final dot, and lasted long enough for a timeout of its connection.
func (rows *rowLog) timedOutBeforeDot(c claim) bool {
	wroteDot := slices.ContainsFunc(c.attempts, func(a *evidence.Attempt) bool { return a.DotAt > 0 })
	return !wroteDot && c.end-rows.requested(c) >= shortestTimeout
}

// overrun returns the span of a claim that lasted long enough for a timeout to end it: that of its connection, its
// attempt, its reply or its lease, or the log reader's. It is zero for any other claim, whose worker knew the outcome.
func (rows *rowLog) overrun(c claim) evidence.Span {
	if c.next == stSent {
		return evidence.Span{}
	}
	began := c.At
	if until, err := rows.leaseEnd(c.Transition); err == nil { // a claim may commit long after its lease has begun
		began = min(began, until-rows.config.Lease.Nanoseconds())
	}
	limit := min(rows.config.sendLimit(), rows.config.Lease.Nanoseconds())
	if rows.config.replyDeadline > 0 {
		limit = min(limit, rows.config.replyDeadline.Nanoseconds())
	}
	takenByReader := c.settled != nil && rows.isEarlyAbsence(c.settled)
	if c.end-began+sameInstant < limit && !rows.timedOutBeforeDot(c) && !takenByReader {
		return evidence.Span{}
	}
	return between(began, c.end)
}

// overrunOf is [rowLog.overrun] for the claim of an attempt.
func (rows *rowLog) overrunOf(m *Mail, a *evidence.Attempt) evidence.Span {
	if c := ownClaim(m.claims(), a); c != nil {
		return rows.overrun(*c)
	}
	return evidence.Span{}
}

// overruns returns the span of all such claims of the email.
func (rows *rowLog) overruns(m *Mail) evidence.Span { return rows.overrunsSince(m, rows.clock.start) }

// overrunsSince leaves out the claims that had ended by then.
func (rows *rowLog) overrunsSince(m *Mail, since int64) (all evidence.Span) {
	from := int64(math.MaxInt64)
	for _, c := range m.claims() {
		if one := rows.overrun(c); one != (evidence.Span{}) && c.end >= since {
			from = min(from, one.From)
			all = between(from, one.To)
		}
	}
	return all
}

// isUncounted reports a claim whose end has taken its attempt back.
func (rows *rowLog) isUncounted(c claim) bool {
	if c.settled == nil {
		return false
	}
	before, ok1 := number(c.New, rows.columns.Attempts)
	after, ok2 := number(c.settled.New, rows.columns.Attempts)
	return ok1 && ok2 && after < before
}

// costNothing reports a claim that led to no attempt, and whose attempt the row does not
// count.
func (rows *rowLog) costNothing(c claim) bool { return len(c.attempts) == 0 && rows.isUncounted(c) }

// recovers reports a change by which the sweeper takes care of a row.
func (rows *rowLog) recovers(tr *Transition) bool {
	before, _ := number(tr.Before, rows.columns.Recoveries)
	after, known := number(tr.New, rows.columns.Recoveries)
	return known && after > before
}

// isEarlyAbsence reports the transition by which the log reader ends an email's wait for its retry delay or its lease.
func (rows *rowLog) isEarlyAbsence(tr *Transition) bool {
	_, isKnown := tr.New[columnDotToken]
	isWaiting := tr.From == stFailed || tr.From == stSending
	return isWaiting && tr.To == stPending && isKnown && rows.config.Params[evidence.ParamPostfixLog] != ""
}

// attemptLimit returns the configured number of attempts, or the last one that a replay or the
// reconciler set. Otherwise it does not trust the row's limit.
func (rows *rowLog) attemptLimit(m *Mail) int {
	limit := rows.config.MaxAttempts
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if !revives(tr) {
			continue
		}
		if n, ok := number(tr.New, rows.columns.Limit); ok {
			limit = int(n)
		}
	}
	return limit
}

func (rows *rowLog) describe(c claim) string {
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
		rows.clock.ms(c.At), c.New[rows.columns.Attempts], what, became, time.Duration(c.end-c.At).Round(time.Millisecond))
}

// The columns that an early proof of absence depends on. A release without dot_token makes no such proof.
const (
	columnDotToken  = "dot_token"
	columnChangedAt = "changed_at"
)

// isPutOff reports a claim after whose end the row is not due at once. Both times are the database's.
func (rows *rowLog) isPutOff(c claim) bool {
	due, err := parsePGTime(c.settled.New[rows.columns.NextAttemptAt])
	return err == nil && due.Sub(c.settled.CommitAt) > retrySlack
}
