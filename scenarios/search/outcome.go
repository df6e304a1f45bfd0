package search

import (
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// outcome is what one run of a schedule means for the search.
type outcome int

const (
	runFailed outcome = iota // the system broke a promise
	runPassed
	runIdle      // it proves nothing, because a fault met no email
	runUndecided // it has no verdict for another reason
)

// strictness says which findings make a run fail.
type strictness int

const (
	// lenient counts only failed checks, because other runs may have slowed this one.
	lenient strictness = iota
	// strict also counts a system that does not become idle, and a fault that lacks a certain witness. Both are missed
	// time limits, so they count only if the machine was able to decide.
	strict
)

// judgedRun is a run's result with its outcome. The first finding of a run that failed is the reason.
type judgedRun struct {
	outcome outcome
	result  summary.Scenario
}

// assurance is the check that a run can prove something.
const assurance = "assurance"

func judgeRun(result summary.Scenario, level strictness) judgedRun {
	failed, fails := asFailure(result, level)
	switch {
	case fails:
		return judgedRun{runFailed, failed}
	case result.Verdict == verify.Pass:
		return judgedRun{runPassed, result}
	case isIdle(result):
		return judgedRun{runIdle, result}
	}
	return judgedRun{runUndecided, result}
}

// lacksCertainWitness reports a missing witness of a fault that always has one: a process did not end
// properly, or marketing was not accepted.
func lacksCertainWitness(r summary.Scenario) bool {
	return slices.ContainsFunc(r.Faults, func(f summary.FaultResult) bool {
		return f.Witness == "" && certain(f.Name)
	})
}

// isIdle reports a run that proves nothing only because a fault met no email.
func isIdle(r summary.Scenario) bool {
	lacksWitness := slices.ContainsFunc(r.Faults, func(f summary.FaultResult) bool { return f.Witness == "" })
	hasIndeterminateFault := slices.ContainsFunc(r.Faults, func(f summary.FaultResult) bool { return f.Outcome == evidence.Indeterminate })
	hasOtherFinding := slices.ContainsFunc(r.Findings, func(f verify.Finding) bool { return f.Invariant != assurance })
	return r.Verdict == verify.Invalid && lacksWitness && !lacksCertainWitness(r) && !hasIndeterminateFault && !hasOtherFinding
}

// failsRun reports whether f, a finding of r, makes that run fail.
func failsRun(f verify.Finding, r summary.Scenario, level strictness) bool {
	if f.Verdict == verify.Fail {
		return true
	}
	machineCouldDecide := r.Machine == ""
	if level == lenient || !machineCouldDecide {
		return false
	}
	isMissingWitness := f.Invariant == assurance && lacksCertainWitness(r)
	return f.Verdict == verify.Undecided || isMissingWitness
}

// asFailure returns r as a failed run, and whether it fails any check. A breach matters more than a missed time
// limit, so it becomes the first finding.
func asFailure(r summary.Scenario, level strictness) (summary.Scenario, bool) {
	isBreach := func(f verify.Finding) bool { return f.Verdict == verify.Fail && !f.Limit }
	if slices.ContainsFunc(r.Findings, isBreach) {
		return failedBy(r, isBreach)
	}
	return failedBy(r, func(f verify.Finding) bool { return failsRun(f, r, level) })
}

// asFailureOf is [asFailure] for one check.
func asFailureOf(r summary.Scenario, check string, level strictness) (summary.Scenario, bool) {
	return failedBy(r, func(f verify.Finding) bool { return f.Invariant == check && failsRun(f, r, level) })
}

// failedBy returns a copy of r that has failed because of the first finding that matches, and whether one matches.
func failedBy(r summary.Scenario, matches func(verify.Finding) bool) (summary.Scenario, bool) {
	failed, ok := withFirstFinding(r, matches)
	if !ok {
		return r, false
	}
	reason := &failed.Findings[0]
	if reason.Verdict != verify.Fail { // it counts only as a missed time limit
		reason.Verdict = verify.Fail
		reason.Limit = true
	}
	failed.Verdict = verify.Fail
	return failed, true
}

// asHarnessError returns r with an error of the harness as its first finding, and whether it has one.
func asHarnessError(r summary.Scenario) (summary.Scenario, bool) {
	return withFirstFinding(r, func(f verify.Finding) bool { return f.Verdict == verify.HarnessError })
}

// withFirstFinding returns a copy of r that begins with the first finding that matches, and whether one matches.
func withFirstFinding(r summary.Scenario, matches func(verify.Finding) bool) (summary.Scenario, bool) {
	at := slices.IndexFunc(r.Findings, matches)
	if at < 0 {
		return r, false
	}
	r.Findings = slices.Clone(r.Findings)
	r.Findings[0], r.Findings[at] = r.Findings[at], r.Findings[0]
	return r, true
}
