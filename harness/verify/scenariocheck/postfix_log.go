package scenariocheck

import (
	"fmt"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	// ReaderOutputFile holds what the log reader prints.
	ReaderOutputFile    = "log-reader.log"
	ExactlyOnce         = "exactly-once"
	NothingStaysUnknown = "nothing-stays-unknown"
)

var exactlyOnceCheck = verify.Check{
	Name:      ExactlyOnce,
	Statement: "With the reader of Postfix's log, every email that was confirmed and not cancelled arrives exactly once, marketing included. No kill excuses one.",
	Run:       checkExactlyOnce,
}

func checkExactlyOnce(e *verify.Evidence, r *verify.Report) {
	figures := postfixLogFigures(r)
	for _, m := range e.Mails.All {
		if !m.Confirmed() || m.MayBeCancelled() {
			continue
		}
		r.Looked(1)
		figures.Required++
		switch copies := len(m.Copies()); copies {
		case 1:
			figures.ExactlyOnce++
		case 0:
			behindOrSlowed(e.Mails, r, verify.IsUnfinished(m.State()) || m.State() == "unknown", m.Key, fmt.Sprintf("it never arrived, and its state is %q", m.State()))
		default:
			r.Slowed(e.Resent(m.Key), m.Key, "it arrived %d times", copies)
		}
	}
}

var nothingStaysUnknownCheck = verify.Check{
	Name:      NothingStaysUnknown,
	Statement: "With the reader of Postfix's log, no email is UNKNOWN at the end, not even a cancelled one.",
	Run:       checkNothingStaysUnknown,
}

func checkNothingStaysUnknown(e *verify.Evidence, r *verify.Report) {
	figures := postfixLogFigures(r)
	unknownSentAgain := 0
	for _, m := range e.Mails.All {
		if m.SMS() {
			continue
		}
		r.Looked(1)
		figures.Found += btoi(leftUnknownFor(m, "SENT"))
		unknownSentAgain += btoi(leftUnknownFor(m, "PENDING"))
		figures.SentAgain += btoi(slices.ContainsFunc(m.Transitions, isProvenAbsent))
		if m.State() == "unknown" {
			figures.Unknown++
			r.Behind(m.Key, "it is still UNKNOWN, and arrived %d times; see %s", len(m.Copies()), ReaderOutputFile)
		}
	}
	r.Measure("UNKNOWN emails found in the log", float64(figures.Found), "", "")
	r.Measure("UNKNOWN emails sent again", float64(unknownSentAgain), "", "")
	if from, to, ok := e.Phase(evidence.PhaseReconcile); ok {
		r.Measure("wait for SENDING and UNKNOWN emails", evidence.Seconds(to-from), "s", "after the load and the faults")
	}
}

// isProvenAbsent reports a transition by which the log reader has an email sent again.
func isProvenAbsent(tr verify.Transition) bool {
	return tr.To == "PENDING" && slices.Contains([]string{"UNKNOWN", "FAILED", "SENDING"}, tr.From)
}

func leftUnknownFor(m *verify.Mail, status string) bool {
	return slices.ContainsFunc(m.Transitions, func(tr verify.Transition) bool { return tr.From == "UNKNOWN" && tr.To == status })
}

func postfixLogFigures(r *verify.Report) *verify.PostfixLog {
	if r.Figures.PostfixLog == nil {
		r.Figures.PostfixLog = &verify.PostfixLog{}
	}
	return r.Figures.PostfixLog
}

// BookedForReader reports a ticket that the harness added before or after the load, because the log reader needs it.
// Such tickets meet an idle system, and would improve the P95.
func BookedForReader(h *evidence.History, intended int64) bool {
	loadBegan, _, _ := h.Phase("faults")
	loadEnded, _, ok := h.Phase(evidence.PhaseReconcile)
	return ok && (intended < loadBegan || intended >= loadEnded)
}
