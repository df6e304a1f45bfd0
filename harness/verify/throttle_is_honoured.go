package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

var throttleIsHonoured = Check{
	Name: "throttle-is-honoured",
	Statement: "If the mail server asks to wait (Retry-After), the email's next attempt begins neither earlier nor much later. " +
		"After HTTP 429 the whole client waits and begins no other email. Such an attempt does not count (OB-10).",
	needs: needsWAL,
	Run: func(e *Evidence, r *Report) {
		attempts := attemptsOfClients(e.Mails)
		for _, m := range e.Mails.All {
			for i, a := range m.Attempts {
				if !refused(a) || a.RetryAfter <= 0 {
					continue
				}
				r.Looked(1)
				if i+1 < len(m.Attempts) {
					checkComesBack(e.rows, e.excuses, m, a, m.Attempts[i+1], r)
				}
				if throttled(a) {
					checkClientWaits(e.processes, e.excuses, e.delays, m, a, attempts[lane(a)], r)
					checkCostsNothing(e.rows, e.ledger, e.excuses, m, a, r)
				}
			}
		}
	},
}

// clientAttempt is one attempt among those of its client.
type clientAttempt struct {
	mail *Mail
	*evidence.Attempt
}

// lane is the name of an attempt's client without the number of its connection.
func lane(a *evidence.Attempt) string { return strings.TrimRight(a.Client, "0123456789") }

// attemptsOfClients are the attempts of each client in the order in which they
// began.
func attemptsOfClients(mails *MailIndex) map[string][]clientAttempt {
	attempts := map[string][]clientAttempt{}
	for _, m := range mails.All {
		for _, a := range m.Attempts {
			attempts[lane(a)] = append(attempts[lane(a)], clientAttempt{m, a})
		}
	}
	for _, of := range attempts {
		slices.SortFunc(of, func(a, b clientAttempt) int { return int(min(1, max(-1, a.From-b.From))) })
	}
	return attempts
}

// retryAfterSpan returns the earliest time at which the client can have read a rejection, and
// the end of its Retry-After. It does not use a.To, which the mail server records after the
// reply.
func retryAfterSpan(a *evidence.Attempt) (at, until int64) {
	at = max(a.From, a.DotAt)
	return at, at + a.RetryAfter.Nanoseconds()
}

func checkComesBack(rows *rowLog, excuses *outcomeExcuses, m *Mail, a, next *evidence.Attempt, r *Report) {
	// A process may have died before it recorded the rejection.
	if at, until := retryAfterSpan(a); next.From < until && excuses.faultBeforeSettled(m, a, next.From) == "" {
		r.Slowed(rows.overrunOf(m, a), m.Key, "attempt %d began %s after attempt %d, which got %s and asked to wait for %s",
			next.ID, time.Duration(next.From-at).Round(time.Millisecond), a.ID, code(a), a.RetryAfter)
	}
}

// checkClientWaits finds the first email that the client claimed and began during a
// Retry-After. Claims that were already in progress may continue.
func checkClientWaits(processes *processLog, excuses *outcomeExcuses, delays *delayCauses, m *Mail, a *evidence.Attempt, of []clientAttempt, r *Report) {
	at, until := retryAfterSpan(a)
	from, _ := slices.BinarySearchFunc(of, at, func(t clientAttempt, at int64) int { return int(min(1, max(-1, t.From-at))) })
	for _, t := range of[from:] {
		// A process that was started again does not know of the rejection.
		if died, _ := processes.death(a, a.From, t.From); died != "" || t.From >= until {
			return
		}
		// A claim that began before the rejection commits late if the process or the database stands still.
		if delays.workerAffected(at, at+claimInProgress.Nanoseconds()) {
			return
		}
		if t.mail == m {
			continue // checkComesBack has it
		}
		if claimed := claimOf(t.mail, t.Attempt); claimed > at+claimInProgress.Nanoseconds() && excuses.faultBeforeSettled(m, a, t.From) == "" {
			r.Slowed(between(at, claimed), m.Key, "%s was asked by attempt %d to wait for %s, claimed %s after %s, and began attempt %d with it",
				a.Client, a.ID, a.RetryAfter, t.mail.Key, time.Duration(claimed-at).Round(time.Millisecond), t.ID)
			return
		}
	}
}

// claimOf is when the claim was committed under which an attempt was made, 0 where
// the log shows none.
func claimOf(m *Mail, a *evidence.Attempt) (at int64) {
	for i := range m.Transitions {
		if tr := &m.Transitions[i]; tr.claim && tr.At <= a.From+sameInstant {
			at = tr.At
		}
	}
	return at
}

// checkCostsNothing checks the row after a throttled attempt. The attempt must not count, and
// the delay must not be much longer than Retry-After.
func checkCostsNothing(rows *rowLog, ledger *providerLedger, excuses *outcomeExcuses, m *Mail, a *evidence.Attempt, r *Report) {
	c := rows.columns
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if tr.From != stSending || tr.To == stSending || tr.At <= a.From {
			continue
		}
		held, known := number(tr.Before, c.Attempts)
		left, both := number(tr.New, c.Attempts)
		if known && both && left >= held && excuses.faultBeforeSettled(m, a, tr.At) == "" {
			if ledger.singledOut(m, a) {
				return
			}
			r.Slowed(rows.overrunOf(m, a), m.Key, "attempt %d got %s and cost one of its attempts: %d before the claim, %d after it, %s (commit %d)",
				a.ID, code(a), held-1, left, tr.To, tr.Order)
		}
		due, err := parsePGTime(tr.New[c.NextAttemptAt])
		if err != nil || tr.To != stFailed {
			return // checkDueTimes of retry-discipline reads it again
		}
		if got := due.Sub(tr.CommitAt); got > a.RetryAfter+delaySlack {
			r.Slowed(rows.overrunOf(m, a), m.Key, "attempt %d was asked to wait for %s, and the email is put off for %s (commit %d)", a.ID, a.RetryAfter, got.Round(time.Millisecond), tr.Order)
		}
		return
	}
}
