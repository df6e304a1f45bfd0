package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// This file has what is checked of the calls of monolithd's SQL functions. The calls about one key come one after the
// other. A call that is rolled back is an operation that definitely failed.

var transactionsAreKept = Check{
	Name:      "transactions-are-kept",
	Statement: "A call of an SQL function that is rolled back stores and cancels nothing. The answer of a committed request, replacement or cancellation fits the earlier calls and the email's attempts: a replacement is too late only if an attempt has begun, or the email is DEAD or EXPIRED. The other checks hold a replaced email to its new content and time.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			if !slices.ContainsFunc(m.Ops, isSQL) {
				continue
			}
			checkRollbacks(m, r)
			for i, o := range m.Ops {
				if isSQL(o) && o.Name != "ask" {
					checkSQLAnswer(m, i, r)
				}
			}
		}
	},
}

var commitIsPrompt = Check{
	Name:      "commit-is-prompt",
	Statement: "Each email that was requested or replaced in SQL is claimed within 5 s, however long its transaction was open. The time counts from the commit or from its send_after, and from the end of any later transaction that has locked it. An email that a fault can delay has no such limit.",
	needs:     needsWAL,
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			w, ok := e.delays.ticketTime(m)
			if !ok || !isSQL(m.request()) || e.delays.touched(m, w.until) {
				continue
			}
			r.Looked(1)
			if w.lasted > ticketBound {
				r.Missed(w.until-w.lasted.Nanoseconds(), w.until, m.Key, "claimed %s after it was committed and due, and no fault can have delayed it", w.lasted.Round(time.Millisecond))
			}
		}
	},
}

func checkRollbacks(m *Mail, r *Report) {
	r.Looked(1)
	switch {
	case m.MayBeCancelled():
	case m.Asked() == evidence.OpFail && len(m.Transitions) > 0:
		r.Breach(m.Key, "it has a row, although no request of it was committed (commit %d)", m.Transitions[0].Order)
	case m.State() == cancelled:
		r.Breach(m.Key, "it is CANCELLED, although no cancellation of it was committed")
	}
}

// checkSQLAnswer evaluates the operation at index i. reported-status-is-true compares a cancellation's answer with the copies.
func checkSQLAnswer(m *Mail, i int, r *Report) {
	o := m.Ops[i]
	if o.Name == evidence.OpReplace && o.Refused() {
		r.Breach(m.Key, "a valid replacement was refused: %s", o.Err)
	}
	if o.Outcome != evidence.OpOK {
		return
	}
	r.Looked(1)
	if why := whyUntrue(m, o, &Mail{Ops: m.Ops[:i]}); why != "" {
		r.Breach(m.Key, "%s answered %q, although %s", o.Name, o.Answer, why)
	}
}

// sqlAnswers are those that the manual gives for each operation. No run erases a recipient of these emails.
var sqlAnswers = map[string][]string{
	evidence.OpNotify:  {"requested", "repeated", cancelled},
	evidence.OpReplace: {"requested", "replaced", "unchanged", tooLate, cancelled, "held"},
	"cancel":           {cancelled, tooLate, "undecided"},
}

// whyUntrue is empty for an answer that can be true. before has the earlier operations.
func whyUntrue(m *Mail, o *evidence.Op, before *Mail) string {
	answers := func(words ...string) bool { return slices.Contains(words, o.Answer) }
	became := func(at int64, states ...string) bool {
		return slices.ContainsFunc(m.Transitions, func(tr Transition) bool { return tr.At < at && slices.Contains(states, tr.To) })
	}
	mayExist := before.Confirmed() || before.Asked() == evidence.OpUnknown
	switch {
	case !answers(sqlAnswers[o.Name]...):
		return "the manual has no such answer"
	case answers("requested") && before.Confirmed():
		return "an earlier request had been committed"
	case answers("requested", "replaced") && before.cancelAcknowledged() != nil:
		return "its cancellation had been committed"
	case answers("repeated", "replaced", "unchanged") && !mayExist:
		return "no earlier request had been committed"
	case answers(cancelled, "held") && o.Name != "cancel" && !before.MayBeCancelled():
		return "no cancellation had been committed"
	case answers("replaced") && became(o.Call-sameInstant, stSending):
		return "an attempt had begun"
	case answers(tooLate, "undecided") && !became(o.Return+sameInstant, stSending, stDead, stExpired):
		return "the email still waited for its first attempt"
	}
	return ""
}
