package scenarios

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// evaluateFirstRelease evaluates a run of the first release again. Its histories name only the
// checks of package verify. Each scenario had further checks in its code, which depend on that
// release's faults and sizes: what they found is quoted from the summary.
func evaluateFirstRelease(dir string, saved summary.Run) (sum summary.Run, err error) {
	sum = saved
	if err := NewEvaluator().EvaluateRun(dir, &sum); err != nil {
		return sum, err
	}
	for i, then := range saved.Scenarios {
		stayUndecided(&sum.Scenarios[i], then)
		quoteOwnChecks(&sum.Scenarios[i], then)
	}
	sum.Verdict = verify.Pass
	for _, s := range sum.Scenarios {
		sum.Verdict = verify.Worse(sum.Verdict, s.Verdict)
	}
	sum.Gate, err = firstGate(dir, sum)
	return sum, err
}

// stayUndecided keeps the verdict of a variant whose emails still waited at the end. Today they
// count as lost unless the machine was too slow, and the first release did not record the machine.
func stayUndecided(now *summary.Scenario, then summary.Scenario) {
	if then.Verdict != verify.Undecided || now.Verdict != verify.Fail {
		return
	}
	now.Verdict, now.Counts = verify.Undecided, then.Counts
	stillPending(&now.Outcomes, then.Counts.Lost)
	if c := then.Counts.Campaign; c != nil {
		stillPending(&now.Marketing, c.Lost)
	}
	for i, f := range now.Findings {
		if f.Verdict == verify.Fail && (f.Invariant == "nothing-lost" || f.Invariant == "quiesced") {
			now.Findings[i].Verdict = verify.Undecided
		}
		now.Verdict = verify.Worse(now.Verdict, now.Findings[i].Verdict)
	}
}

func stillPending(o *verify.Outcomes, lostThen int) {
	waited := max(0, o.Lost-lostThen)
	o.Lost, o.Pending = o.Lost-waited, o.Pending+waited
}

// quoteOwnChecks adds to now what only the scenario's own checks had found and measured.
func quoteOwnChecks(now *summary.Scenario, then summary.Scenario) {
	general := func(name string) bool { return slices.Contains(verify.Names(), evidence.NameToday(name)) }
	for _, c := range then.Invariants {
		if !general(c.Name) && !slices.Contains(now.Invariants, c) {
			now.Invariants = append(now.Invariants, c)
		}
	}
	for _, f := range then.Findings {
		found := slices.ContainsFunc(now.Findings, func(g verify.Finding) bool { return g.Key == f.Key && g.Text == f.Text })
		if !general(f.Invariant) && !found {
			now.Findings, now.Verdict = append(now.Findings, f), verify.Worse(now.Verdict, f.Verdict)
		}
	}
	now.Measured = then.Measured
}

// crashPointToday returns a text with today's names for the crash points of the first release.
func crashPointToday(text string) string {
	return strings.ReplaceAll(text, ".after-ring", ".after-publish")
}
