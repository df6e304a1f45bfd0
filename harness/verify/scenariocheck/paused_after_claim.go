package scenariocheck

import (
	"fmt"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const TakenRowGetsNoDot = "taken-row-gets-no-dot"

var takenRowGetsNoDotCheck = verify.Check{
	Name:      TakenRowGetsNoDot,
	Statement: "A worker that was resumed within its lease, after the log reader had taken its row, closes the session without the dot: the email has one copy.",
	Run:       checkTakenRowGetsNoDot,
}

// checkTakenRowGetsNoDot needs a resumed worker that got as far as its 354, or the run has not tested the rule.
func checkTakenRowGetsNoDot(e *verify.Evidence, r *verify.Report) {
	hasStoppedBeforeDot := false
	for _, f := range e.Faults {
		if f.Name != faults.PausedAfterClaimName {
			continue
		}
		for _, key := range f.Keys {
			m := e.Mails.ByKey[key]
			isTaken := func(tr verify.Transition) bool { return tr.From == "SENDING" && tr.To == "PENDING" }
			if m == nil || !slices.ContainsFunc(m.Transitions, isTaken) {
				r.Find(verify.Invalid, key, "it was sent again, but the log reader has not taken its row from a running lease")
				continue
			}
			r.Looked(1)
			if copies := len(m.Copies()); copies != 1 {
				wrongCopies(e, r, key, copies == 0, fmt.Sprintf("%d copies were stored; its worker was resumed after the log reader had taken its row", copies))
			}
			// A small body waits for the same check as its dot.
			endsBeforeDot := func(a *evidence.Attempt) bool { return (a.Stage == "data" || a.Stage == "body") && a.DotAt == 0 }
			if slices.ContainsFunc(m.Attempts, endsBeforeDot) {
				hasStoppedBeforeDot = true
			}
		}
	}
	if !hasStoppedBeforeDot && !r.HasFindings() {
		r.Find(verify.Invalid, "", "no resumed worker has begun to write its email")
	}
}
