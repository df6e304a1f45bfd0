package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
	"mailproof/internal/percentile"
)

// permanentErrors is T6.4: malformed addresses, unknown users and domains, and contents that are
// rejected after the dot, beside emails that the server accepts later or never. A permanent error is
// tried once and is DEAD immediately, with a dead letter and an alert (AC5). A temporary error keeps
// its attempts (AC4).
func permanentErrors() runner.Scenario {
	return runner.Scenario{
		Name:        "permanent-errors",
		Title:       "malformed addresses and permanent errors, alongside temporary ones",
		Proves:      []string{"AC5", "M6-04", "M6-10", "TRAP-M6-8"},
		Variants:    []runner.Variant{runner.AtLeastOnce()},
		Minimums:    evidence.Minimums{Confirmed: 300, Faults: 1},
		Undelivered: func(_ runner.Variant, p runner.Plan) int { return givenUp(p) },
		Checks:      append(runner.EveryEmail(), deadAtOnce, stillTried),
		System:      fastRetries(),
		Quiesce:     fastRetriesQuiesce,
		Load:        runner.Load{Baseline: 20, Bookings: 320, PerSecond: 40},
		Adjust:      addressByResponse,
		// An email with a temporary error must meet the same server again.
		FaultsUntilSettled: true,
		Expect:             25 * time.Second,
		FaultNames:         []string{"refusals"},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{refusalsOf(env, responses())}
		},
	}
}

// givenUp counts the emails of a plan that no server will ever take.
func givenUp(p runner.Plan) (n int) {
	for _, b := range p.DuringFaults {
		if f, ok := responseOf(b.Recipient); ok && f.end() == "dead" {
			n++
		}
	}
	return n
}

// addressByResponse gives each booking of the faults phase a response, in the order of the seed.
func addressByResponse(p *runner.Plan, r *rand.Rand) {
	var deal []response
	for len(deal) < len(p.DuringFaults) {
		for _, f := range responses() {
			deal = slices.Concat(deal, slices.Repeat([]response{f}, f.share))
		}
	}
	deal = deal[:len(p.DuringFaults)]
	r.Shuffle(len(deal), func(i, j int) { deal[i], deal[j] = deal[j], deal[i] })
	for i, f := range deal {
		local := fmt.Sprintf("%s%04d", f.name, i+1)
		form := "%s@" + oneOfManyDomains(i)
		if f.forms != nil {
			form = f.forms[i%len(f.forms)]
		}
		p.DuringFaults[i].Recipient = fmt.Sprintf(form, local)
	}
}

const (
	deadAtOnce      = "dead-at-once"
	stillTried      = "transient-beside"
	deadLetterDelay = "from the only attempt to its dead letter, p95"

	attemptsPermanent = "attempts per email with a permanent error"
	attemptsTemporary = "attempts per email with a temporary error"
)

var permanentErrorsCheck = verify.Check{
	Name:      deadAtOnce,
	Statement: "An email with a permanent error is tried exactly once, then it is DEAD with its dead letter and an alert. It never waits in a retry queue (AC5).",
	Run:       checkPermanentErrors,
}

// checkPermanentErrors is AC5, by the evidence of each email: attempts in the ledger,
// claims and states in the log, dead letters and alerts at the end.
func checkPermanentErrors(e *verify.Evidence, r *verify.Report) {
	refused, claims := checkResponses(e, r, true)
	checkRetryQueues(e, r)
	r.Measure("emails with a permanent error", float64(refused), "", "")
	r.Measure(attemptsPermanent, float64(claims)/float64(max(refused, 1)), "", "by the claims of their rows")
	var waits []float64
	for _, key := range e.Keys {
		m := e.Mails[key]
		f, ok := responseOf(recipientOf(m))
		if !ok || !f.permanent() || !m.Confirmed() {
			continue
		}
		if w, ok := untilDeadLetter(m); ok {
			waits = append(waits, w)
		}
	}
	if len(waits) > 0 {
		slices.Sort(waits)
		r.Measure(deadLetterDelay, percentile.Of(waits, 0.95), "ms", fmt.Sprintf("the shortest retry delay is %s", slices.Min(e.Meta.RetryDelays)))
	}
}

var temporaryErrorsCheck = verify.Check{
	Name:      stillTried,
	Statement: "An email with a temporary error is tried again after its delay. It is delivered if the mail server accepts it. Otherwise it is DEAD after exactly the configured attempts (AC4).",
	Run:       checkTemporaryErrors,
}

func checkTemporaryErrors(e *verify.Evidence, r *verify.Report) {
	refused, claims := checkResponses(e, r, false)
	r.Measure("emails with a temporary error", float64(refused), "", "")
	r.Measure(attemptsTemporary, float64(claims)/float64(max(refused, 1)), "", "by the claims of their rows")
}

// checkResponses compares each email with what the server's response must lead to. It
// returns how many emails the server refused, and how often they were claimed.
func checkResponses(e *verify.Evidence, r *verify.Report, permanent bool) (refused, claims int) {
	seen := map[string]bool{}
	for _, key := range e.Keys {
		m := e.Mails[key]
		f, ok := responseOf(recipientOf(m))
		if !ok || f.permanent() != permanent {
			continue
		}
		seen[f.name] = true
		claimed := 0
		if m.Confirmed() {
			claimed = checkResponse(e, r, m, f)
		}
		if !f.sms && (f.code != 0 || f.forms != nil) {
			refused++
			claims += claimed
		}
	}
	r.Looked(refused)
	kinds := responses()
	if e.Meta.Params[evidence.ParamSMSPolicy] != "" {
		kinds = append(kinds, smsResponses()...)
	}
	for _, f := range kinds {
		if f.permanent() == permanent && !seen[f.name] {
			r.Find(verify.Invalid, "", "no email of kind %s was confirmed", f.name)
		}
	}
	return refused, claims
}

// checkResponse compares one email with what it must be, and returns how often it was claimed.
func checkResponse(e *verify.Evidence, r *verify.Report, m *verify.Mail, f response) (claimed int) {
	seen, claims := f.attempts(e.Meta.MaxAttempts)
	differs := func(behind bool, format string, args ...any) {
		text := f.name + ": " + fmt.Sprintf(format, args...)
		if len(m.Attempts) <= seen && outlastedFaults(e, m) {
			r.Find(verify.Invalid, m.Key, "%s", text)
			return
		}
		behindOrSlowed(e, r, behind, m.Key, text)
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
	if m.State() != f.end() {
		differs(runner.IsUnfinished(m.State()), "its state is %q, not %q", m.State(), f.end())
	}
	if f.end() == "dead" && (m.DeadLetters != 1 || !m.Alerted("dead")) {
		differs(m.DeadLetters <= 1, "%d dead letters, alerted: %t", m.DeadLetters, m.Alerted("dead"))
	}
	return claimed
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
	for _, key := range e.Keys {
		m := e.Mails[key]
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
		r.Slowed(e.Lifetime(""), "", "%.0f messages went through the retry queues for %d refusals that ask for one", published, due)
	}
}
