package scenariocheck

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// A check that expects what a step of its scenario brings about must not blame the system if that step did not
// finish. Package verify has the same rule for the checks of all scenarios.

// isStepMissing reports that the step of this name has no witness or did not finish.
func isStepMissing(faults []evidence.Fault, name string) bool {
	return slices.ContainsFunc(faults, func(f evidence.Fault) bool {
		hasFinished := f.Outcome == evidence.Installed && f.Witness != "" && !f.Unfinished
		return f.Name == name && !hasFinished
	})
}

// wrongCount reports a count that differs from what a step should have led to.
func wrongCount(e *verify.Evidence, r *verify.Report, step string, got, want int, text string) {
	if got < want && isStepMissing(e.Faults, step) {
		r.Find(verify.Invalid, "", "%s", text)
		return
	}
	behindOrSlowed(e.Mails, r, got < want, "", text)
}

// missedAfter is [verify.Report.Missed] for a delivery that must follow a fault. That needs customers after the fault,
// and a step that has waited for their emails.
func missedAfter(h *evidence.History, r *verify.Report, f evidence.Fault, from, to int64, text string) {
	hasCustomers := slices.ContainsFunc(h.Ops, func(o evidence.Op) bool { return o.Name == "confirm" && o.Intended > from })
	if f.Unfinished || !hasCustomers {
		r.Find(verify.Invalid, "", "%s", text+"; the load had ended too early")
		return
	}
	r.Missed(from, to, "", "%s", text)
}

// outlastedFaults reports an email that was stored after the harness had stopped waiting for its last attempt, and
// had removed the rules that would have rejected it.
func outlastedFaults(h *evidence.History, m *verify.Mail) bool {
	removed, _, ok := h.Phase("heal")
	if !ok || m == nil {
		return false
	}
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Stored && a.To >= removed })
}
