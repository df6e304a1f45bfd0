package runner

import (
	"context"
	"errors"
	"slices"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// unavailable returns why the variant cannot run here, or nil.
func (x *variantRun) unavailable(ctx context.Context) error {
	if x.scenario.NeedsProcesses != "" && x.runner.Launcher.Versions().Provider == "containers" {
		return errors.New(x.scenario.NeedsProcesses + ": use --provider processes")
	}
	if x.scenario.Unavailable == nil {
		return nil
	}
	if why := x.scenario.Unavailable(ctx, x.variant); ctx.Err() == nil {
		return why
	}
	return nil // the run reports the interrupt
}

func skipped(why error) summary.Scenario {
	return summary.Scenario{Verdict: verify.SkippedRun, Findings: []verify.Finding{{
		Invariant: "harness", Verdict: verify.SkippedRun, Text: why.Error(),
	}}}
}

// wasSkipped reports whether a variant was never started, so that it has no folder. Only a scenario
// that can be unavailable is believed.
func (ev Evaluator) wasSkipped(result summary.Scenario, folder string) bool {
	mayBeSkipped := func(s Scenario) bool {
		return s.Name == result.Name && (s.Unavailable != nil || s.NeedsProcesses != "")
	}
	return result.Verdict == verify.SkippedRun && !exists(folder) && slices.ContainsFunc(ev.Scenarios, mayBeSkipped)
}
