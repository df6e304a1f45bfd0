package verify

import (
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

var retryDiscipline = Check{
	Name:      "retry-discipline",
	Statement: "After a temporary failure, an email waits for its retry delay, unless it tries the other provider. After an unknown outcome under at-least-once, it may wait for the second delay, if a log reader or a webhook can report it meanwhile. A log reader may put that retry off, and its proof of absence ends the wait. After a permanent failure, it gets no further attempt. No email gets more attempts than configured. A reply about the rate or the account is neither kind of failure.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			checkGaps(e, m, r)
			checkDueTimes(e.Columns.Mails, m, r)
			checkDelays(e, m, r)
			checkLimit(e.rows, e.ledger, m, r)
		}
	},
}

// checkLimit counts the claims in the log. Without a log it counts attempts that were rejected
// or reached the dot. Any other may be a dead kept connection, which the client replaces within
// one attempt.
func checkLimit(rows *rowLog, ledger *providerLedger, m *Mail, r *Report) {
	limit := rows.attemptLimit(m)
	if limit == 0 || m.wasReplayed() {
		return
	}
	if len(m.Transitions) > 0 {
		for i := range m.Transitions {
			tr := &m.Transitions[i]
			if n, ok := number(tr.New, rows.columns.Attempts); ok && tr.claim && int(n) > limit {
				r.Slowed(rows.overruns(m), m.Key, "claimed for attempt %d, %d are allowed (commit %d)", n, limit, tr.Order)
			}
		}
		return
	}
	made := 0
	for _, a := range m.Attempts {
		if counts(a) && (made < limit || !ledger.inRun(a)) {
			made++
		}
	}
	if made > limit {
		r.Slowed(rows.overruns(m), m.Key, "%d attempts were made, %d are allowed", made, limit)
	}
}

// checkGaps checks the time between attempts in the mail server's ledger.
func checkGaps(e *Evidence, m *Mail, r *Report) {
	number := 0 // of the attempt, counted as the system counts it, or fewer
	for i, a := range m.Attempts {
		r.Looked(1)
		if !counts(a) || (i+1 < len(m.Attempts) && e.ledger.inRun(a)) {
			continue
		}
		number++
		if i+1 == len(m.Attempts) {
			return
		}
		next := m.Attempts[i+1]
		if replayed(m, a.From, next.From) || redialled(m, a, next) {
			continue
		}
		if failedPermanently(a) && !a.Breach {
			// A fault may have kept the process from recording the rejection.
			if e.excuses.faultBeforeSettled(m, a, next.From) != "" || byOlderHolder(m, a, next) {
				continue
			}
			r.Slowed(e.rows.overruns(m), m.Key, "attempt %d was made after attempt %d had got a permanent error: %s", next.ID, a.ID, a.Reply)
			continue
		}
		checkGap(e.config, e.rows, e.excuses, m, a, next, number, r)
	}
}

// redialled reports whether a client opened a new connection under the same claim, after a
// malformed reply on a kept one.
func redialled(m *Mail, a, next *evidence.Attempt) bool {
	return a.DotAt == 0 && strings.Contains(a.Fault, "alter-mismatch") && next.Session != a.Session && len(m.Transitions) > 0 &&
		!slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return tr.claim && tr.At > a.From && tr.At < next.From })
}

// byOlderHolder reports whether next was made under an older claim than a, and ended before its
// dot. A worker does that when it is resumed after its lease. The signs are different clients,
// two claims before a, and no claim between the two attempts.
func byOlderHolder(m *Mail, a, next *evidence.Attempt) bool {
	if next.DotAt > 0 || next.Client == a.Client {
		return false
	}
	before := 0
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		switch {
		case !tr.claim || tr.At >= next.From:
		case tr.At > a.From:
			return false
		default:
			before++
		}
	}
	return before >= 2
}

func checkGap(config *systemConfig, rows *rowLog, excuses *outcomeExcuses, m *Mail, a, next *evidence.Attempt, number int, r *Report) {
	// An attempt that was cut short by a fault comes again when its lease is
	// over; single-flight evaluates that.
	if accepted(a) || causesFailover(config, a) || triesOther(config, a, next) || excuses.faultBeforeSettled(m, a, next.From) != "" {
		return
	}
	if provenAbsentBetween(rows, excuses, m, a, next) {
		return
	}
	// Without a whole reply the client may have given up any time after the
	// dot, or after the first byte.
	over := max(a.From, a.DotAt)
	if answered(a) {
		over = a.To
		// The mail server records the end after sending the reply. If the outcome was committed
		// earlier, the client had the reply by then.
		if at, ok := settledAt(m, a.From, next.From); ok {
			over = min(over, at)
		}
	}
	want := leastDelay(config.RetryDelays, number)
	if got := time.Duration(next.From - over); got < want-retrySlack {
		r.Slowed(rows.overruns(m), m.Key, "attempt %d began %s after attempt %d was over, the delay is %s", next.ID, got.Round(time.Millisecond), a.ID, want)
	}
}

// settledAt is when the log shows that an attempt of this stretch was settled as
// failed, ok is false where it shows none.
func settledAt(m *Mail, from, to int64) (at int64, ok bool) {
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if tr.From == stSending && tr.To == stFailed && tr.At > from && tr.At < to {
			return tr.At, true
		}
	}
	return 0, false
}

// leastDelay returns the shortest delay after attempt number or a later one. The true number
// may be higher, because the ledger lacks attempts that never connected.
func leastDelay(delays []time.Duration, number int) time.Duration {
	if len(delays) == 0 {
		return 0
	}
	return slices.Min(delays[min(number, len(delays))-1:])
}

// delaySlack is how much longer than configured a delay may be. Both compared times are the database's.
const delaySlack = 2 * time.Second

// leastPostponed is how long an email may be postponed because of other emails to its domain,
// even if no delay after an attempt is that long.
const leastPostponed = 5 * time.Second

// checkDelays finds a retry that is scheduled much later than configured (AC4). checkGap finds
// one that is too early. A longer delay is allowed after a reply about the sender, or while the
// mail server was unavailable.
func checkDelays(e *Evidence, m *Mail, r *Report) {
	delays := e.config.RetryDelays
	c := e.Columns.Mails
	if len(delays) == 0 || c.NextAttemptAt == "" || slices.ContainsFunc(m.Attempts, aboutSender) {
		return
	}
	for _, claim := range m.claims() {
		if claim.next != stFailed || e.failures.notTried(claim) {
			continue
		}
		tr := claim.settled
		n, ok := number(tr.New, c.Attempts)
		due, err := parsePGTime(tr.New[c.NextAttemptAt])
		postponed := e.failures.postponed(m, claim) != ""
		if !ok || n < 1 && !postponed || err != nil {
			continue // checkDueTimes reads it again
		}
		r.Looked(1)
		want := max(slices.Max(delays), leastPostponed)
		if !postponed {
			want = delays[min(int(n), len(delays))-1]
		}
		if len(delays) > 1 && mayAwaitEvidence(e.clock, e.config, e.excuses, m, claim) {
			want = max(want, delays[1])
		}
		if got := due.Sub(tr.CommitAt); got > want+delaySlack && !slices.ContainsFunc(claim.attempts, e.ledger.inRun) {
			r.Slowed(claim.held(), m.Key, "it is put off for %s after %d attempts, the delay is %s (commit %d)", got.Round(time.Millisecond), n, want, tr.Order)
		}
	}
}

// mayAwaitEvidence reports a claim whose retry may wait for the second delay, because its outcome is unknown, and a
// log reader or a webhook may still report the email.
func mayAwaitEvidence(clock runClock, config *systemConfig, excuses *outcomeExcuses, m *Mail, c claim) bool {
	hasSource := config.Params[evidence.ParamAwaitsEvidence] != ""
	if !hasSource || config.policy(m) != "at-least-once" || m.SMS() || m.terms.Urgent {
		return false
	}
	isUnknown := func(a *evidence.Attempt) bool { return !answered(a) || excuses.unresolved(m, a, clock.end) != "" }
	const column = "unsettled"
	staysUnresolved := c.settled.New[column] == c.New[column]
	return staysUnresolved && slices.ContainsFunc(c.attempts, isUnknown)
}

// checkDueTimes evaluates on the log: no claim commits before the row was due.
// Both times are the database's.
func checkDueTimes(columns MailColumns, m *Mail, r *Report) {
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if !tr.claim || tr.From == stSending {
			continue
		}
		if early := m.SendAfter.Sub(tr.CommitAt); early > 0 && m.Campaign != "" {
			r.Breach(m.Key, "claimed %s before its campaign may be sent (commit %d)", early.Round(time.Millisecond), tr.Order)
		}
		due, ok := tr.Before[columns.NextAttemptAt]
		if !ok {
			continue
		}
		r.Looked(1)
		at, err := parsePGTime(due)
		if err != nil {
			r.Find(HarnessError, m.Key, "column %s: %v", columns.NextAttemptAt, err)
			continue
		}
		if tr.CommitAt.Before(at) {
			r.Breach(m.Key, "claimed %s before it was due (commit %d)", at.Sub(tr.CommitAt).Round(time.Millisecond), tr.Order)
		}
	}
}

// triesOther reports that next follows a refusal by the other provider, which needs no retry delay.
func triesOther(config *systemConfig, a, next *evidence.Attempt) bool {
	return config.hasBackup() && refused(a) && a.Backup != next.Backup
}

// provenAbsentBetween reports that the log reader has ended the wait between two attempts. No proof ends the wait
// after a refusal.
func provenAbsentBetween(rows *rowLog, excuses *outcomeExcuses, m *Mail, a, next *evidence.Attempt) bool {
	isProof := func(tr Transition) bool {
		return rows.isEarlyAbsence(&tr) && tr.At >= a.From && tr.At <= next.From+sameInstant
	}
	mayBeUnknown := !answered(a) || excuses.unresolved(m, a, next.From) != ""
	return mayBeUnknown && slices.ContainsFunc(m.Transitions, isProof)
}

func replayed(m *Mail, from, to int64) bool {
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if revives(tr) && tr.At >= from && tr.At <= to {
			return true
		}
	}
	for _, o := range m.Ops {
		if o.Name == "replay" && o.Outcome != evidence.OpFail && o.Call <= to && o.Return >= from {
			return true
		}
	}
	return false
}
