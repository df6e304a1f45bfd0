package scenariocheck

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/faults/responses"
	"mailproof/harness/verify"
	"mailproof/internal/percentile"
)

const (
	DeadAtOnce        = "dead-at-once"
	StillTried        = "transient-beside"
	DeadLetterDelay   = "from the only attempt to its dead letter, p95"
	AttemptsPermanent = "attempts per email with a permanent error"
	AttemptsTemporary = "attempts per email with a temporary error"
)

var permanentErrorsCheck = verify.Check{
	Name:      DeadAtOnce,
	Statement: "An email with a permanent error is tried exactly once, then it is DEAD with its dead letter and an alert. It never waits in a retry queue (AC5).",
	Run:       checkPermanentErrors,
}

// checkPermanentErrors is AC5, by the evidence of each email: attempts in the ledger,
// claims and states in the log, dead letters and alerts at the end.
func checkPermanentErrors(e *verify.Evidence, r *verify.Report) {
	refused, claims := checkResponses(e, r, true)
	checkRetryQueues(e, r)
	r.Measure("emails with a permanent error", float64(refused), "", "")
	r.Measure(AttemptsPermanent, float64(claims)/float64(max(refused, 1)), "", "by the claims of their rows")
	var waits []float64
	for _, m := range e.Mails.All {
		f, ok := responses.For(recipientOf(m))
		if !ok || !f.Permanent() || !m.Confirmed() {
			continue
		}
		if w, ok := untilDeadLetter(m); ok {
			waits = append(waits, w)
		}
	}
	if len(waits) > 0 {
		slices.Sort(waits)
		r.Measure(DeadLetterDelay, percentile.Of(waits, 0.95), "ms", fmt.Sprintf("the shortest retry delay is %s", slices.Min(e.Meta.RetryDelays)))
	}
}

var temporaryErrorsCheck = verify.Check{
	Name:      StillTried,
	Statement: "An email with a temporary error is tried again after its delay. It is delivered if the mail server accepts it. Otherwise it is DEAD after exactly the configured attempts (AC4).",
	Run:       checkTemporaryErrors,
}

func checkTemporaryErrors(e *verify.Evidence, r *verify.Report) {
	refused, claims := checkResponses(e, r, false)
	r.Measure("emails with a temporary error", float64(refused), "", "")
	r.Measure(AttemptsTemporary, float64(claims)/float64(max(refused, 1)), "", "by the claims of their rows")
}

// checkResponses compares each email with what the server's response must lead to. It
// returns how many emails the server refused, and how often they were claimed.
func checkResponses(e *verify.Evidence, r *verify.Report, permanent bool) (refused, claims int) {
	seen := map[string]bool{}
	for _, m := range e.Mails.All {
		f, ok := responses.For(recipientOf(m))
		if !ok || f.Permanent() != permanent {
			continue
		}
		seen[f.Name] = true
		claimed := 0
		if m.Confirmed() {
			claimed = checkResponse(e, r, m, f)
		}
		if !f.SMS && (f.Code != 0 || f.Forms != nil) {
			refused++
			claims += claimed
		}
	}
	r.Looked(refused)
	kinds := responses.OfEmails()
	if e.Meta.Params[evidence.ParamSMSPolicy] != "" {
		kinds = append(kinds, responses.OfSMS()...)
	}
	for _, f := range kinds {
		if f.Permanent() == permanent && !seen[f.Name] {
			r.Find(verify.Invalid, "", "no email of kind %s was confirmed", f.Name)
		}
	}
	return refused, claims
}

// checkResponse compares one email with what it must be, and returns how often it was claimed.
func checkResponse(e *verify.Evidence, r *verify.Report, m *verify.Mail, f responses.Response) (claimed int) {
	seen, claims := f.Attempts(e.Meta.MaxAttempts)
	unread := unreadDeferrals(m, f)
	seen -= unread
	claims -= unread
	differs := func(behind bool, format string, args ...any) {
		text := f.Name + ": " + fmt.Sprintf(format, args...)
		if len(m.Attempts) <= seen && outlastedFaults(e.History, m) {
			r.Find(verify.Invalid, m.Key, "%s", text)
			return
		}
		behindOrSlowed(e.Mails, r, behind, m.Key, text)
	}
	if n := len(m.Attempts); n != seen {
		differs(n < seen, "the server saw %d attempts, %d are right", n, seen)
	}
	waited := false
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if tr.Recalled {
			continue
		}
		claimed += btoi(tr.To == "SENDING" && tr.From != "SENDING")
		waited = waited || tr.To == "FAILED"
	}
	if claimed != claims {
		differs(claimed < claims, "claimed %d times, %d are right", claimed, claims)
	}
	if waited && claims == 1 {
		differs(false, "it waited for another attempt, and none can end otherwise")
	}
	if m.State() != f.End() {
		differs(verify.IsUnfinished(m.State()), "its state is %q, not %q", m.State(), f.End())
	}
	if f.End() == "dead" && (m.DeadLetters != 1 || !m.Alerted("dead")) {
		differs(m.DeadLetters <= 1, "%d dead letters, alerted: %t", m.DeadLetters, m.Alerted("dead"))
	}
	return claimed
}

// unreadDeferrals counts how many of a limited number of deferrals the server has spent on abandoned envelopes.
func unreadDeferrals(m *verify.Mail, f responses.Response) (n int) {
	for _, a := range m.Abandoned {
		n += btoi(strings.HasSuffix(a.Reply, f.Name))
	}
	return min(n, f.Times)
}

// untilDeadLetter is the time from the end of an email's only attempt (the claim, where no
// server could be asked) to its confirmed dead letter, in milliseconds.
func untilDeadLetter(m *verify.Mail) (float64, bool) {
	var over, deadLetter int64
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if over == 0 && tr.To == "SENDING" && !tr.Recalled {
			over = tr.At
		}
		if deadLetter == 0 && tr.To == "DEAD" && tr.New["dlq_published_at"] != "" {
			deadLetter = tr.At
		}
	}
	for _, a := range m.Attempts {
		over = max(over, a.To)
	}
	return float64(deadLetter-over) / 1e6, over > 0 && deadLetter > 0
}

// checkRetryQueues compares the messages in retry queues with the temporary errors: a permanent error
// that went through a retry queue would add to them.
func checkRetryQueues(e *verify.Evidence, r *verify.Report) {
	const slack = 1.1 // one that comes back before the row is due goes round again
	var published float64
	for name, n := range e.Final.Counters {
		if strings.Contains(name, "retry_publishes_total") {
			published += n
		}
	}
	due := 0
	for _, m := range e.Mails.All {
		for i := range m.Transitions {
			tr := &m.Transitions[i]
			due += btoi(tr.To == "FAILED" && tr.From == "SENDING" && !tr.Recalled)
		}
	}
	r.Measure("messages through the retry queues", published, "", fmt.Sprintf("for %d refusals that ask for one", due))
	switch {
	case published == 0 || due == 0:
		r.Find(verify.Invalid, "", "the system counted no message through its retry queues")
	case published > slack*float64(due):
		r.Slowed(e.Mails.Lifetime(""), "", "%.0f messages went through the retry queues for %d refusals that ask for one", published, due)
	}
}
