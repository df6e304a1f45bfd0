package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// firstRunSuffix ends the name of the folder of a run that was repeated alone.
const firstRunSuffix = "-beside-others"

// setAsideIfCrowded reports whether a variant must run again alone, and then replaces its result by the one that
// stands until then.
func (r *Runner) setAsideIfCrowded(result *summary.Scenario, ticket *queue.Ticket) bool {
	isSelfTest := r.NoTraffic || len(r.DisabledFaults) > 0
	if isSelfTest || !ticket.HadCompany() || !mayBeCrowded(*result) {
		return false
	}
	interim, err := r.setAside(*result)
	if err != nil {
		result.Verdict = verify.HarnessError
		result.Findings = append(result.Findings, harnessError(err))
		return false
	}
	*result = interim
	return true
}

// mayBeCrowded reports whether other variants may be the reason why a result has no verdict. A
// failure stands, and so does an error of the harness that is no timeout.
func mayBeCrowded(result summary.Scenario) bool {
	switch result.Verdict {
	case verify.Invalid, verify.Undecided:
		return !wasInterrupted(result)
	case verify.HarnessError:
		return !slices.ContainsFunc(result.Findings, func(f verify.Finding) bool { return f.Verdict == verify.HarnessError && !f.Limit })
	default:
		return false
	}
}

// setAside moves the evidence of a variant that will run again, and returns the result that stands until then.
func (r *Runner) setAside(first summary.Scenario) (summary.Scenario, error) {
	if err := os.Rename(filepath.Join(r.Dir, first.Dir), filepath.Join(r.Dir, first.Dir+firstRunSuffix)); err != nil {
		return first, fmt.Errorf("keeping the evidence of the first run: %w", err)
	}
	first.Dir += firstRunSuffix
	return summary.Scenario{
		Name: first.Name, Title: first.Title, Policy: first.Policy, Seed: first.Seed, Command: first.Command,
		Verdict: verify.Undecided, First: &first,
		Findings: []verify.Finding{{Invariant: "harness", Verdict: verify.Undecided, Text: "it has no verdict alongside other variants, and has not run alone yet"}},
	}, nil
}
