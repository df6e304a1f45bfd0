package runner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Resume reads what an interrupted run has left in its folder. Finished variants are
// evaluated again from their evidence; what the others left is removed, so that they
// can be run anew.
func (ev Evaluator) Resume(dir string, chosen []Scenario) (summary.Run, error) {
	earlier, err := summary.Read(dir)
	if err != nil {
		return earlier, err
	}
	for _, p := range placesOf(chosen) {
		if _, ok := finished(earlier, p); ok {
			continue
		}
		folder := filepath.Join(dir, variantFolder(p.scenario, p.variant))
		if err := errors.Join(os.RemoveAll(folder), os.RemoveAll(folder+firstRunSuffix)); err != nil {
			return earlier, fmt.Errorf("the folder of an unfinished variant: %w", err)
		}
	}
	for i, result := range earlier.Scenarios {
		if !wasInterrupted(result) {
			earlier.Scenarios[i] = ev.evaluateVariantAgain(dir, result)
		}
	}
	return earlier, nil
}

// finished returns the variant's result if an earlier part of the run has one.
func finished(earlier summary.Run, p place) (summary.Scenario, bool) {
	for _, result := range earlier.Scenarios {
		if result.Name == p.scenario.Name && result.Policy == p.variant.Name() && !wasInterrupted(result) {
			return result, true
		}
	}
	return summary.Scenario{}, false
}

// wasInterrupted reports that a variant has a result and was not evaluated, because the
// run was interrupted.
func wasInterrupted(result summary.Scenario) bool {
	return result.Verdict == verify.Undecided && result.Evidence == ""
}
