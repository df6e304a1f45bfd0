package scenarios

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// A check that expects what a step of its scenario brings about must not blame the system if that step did not
// finish. Package verify has the same rule for the checks of all scenarios.

// invalidIfStepMissing is v, the verdict for a shortfall, unless the step of this name has no witness or did not finish.
func (c *checking) invalidIfStepMissing(name string, v verify.Verdict) verify.Verdict {
	isMissing := func(f evidence.Fault) bool {
		hasFinished := f.Outcome == evidence.Installed && f.Witness != "" && !f.Unfinished
		return f.Name == name && !hasFinished
	}
	if slices.ContainsFunc(c.Faults, isMissing) {
		return verify.Invalid
	}
	return v
}

// wrongCount is the verdict for a count that differs from what a step should have led to.
func (c *checking) wrongCount(step string, got, want int) verify.Verdict {
	if got > want {
		return verify.Fail
	}
	return c.invalidIfStepMissing(step, c.failUnlessBehind(true))
}

// missedAfter is [checking.missed] for a delivery that must follow a fault. That needs customers after the fault,
// and a step that has waited for their emails.
func (c *checking) missedAfter(f evidence.Fault, from, to int64, text string) {
	hasCustomers := slices.ContainsFunc(c.Ops, func(o evidence.Op) bool { return o.Name == "confirm" && o.Intended > from })
	if f.Unfinished || !hasCustomers {
		c.find(verify.Invalid, "", text+"; the load had ended too early")
		return
	}
	c.missed(from, to, text)
}

// outlastedFaults reports an email that was stored after the harness had stopped waiting for its last attempt, and
// had removed the rules that would have rejected it: see [Scenario.FaultsUntilSettled].
func (c *checking) outlastedFaults(m *verify.Mail) bool {
	removed, _, ok := c.Phase("heal")
	if !ok || m == nil {
		return false
	}
	return slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool { return a.Stored && a.To >= removed })
}
