package scenarios

import "mailproof/harness/summary"

// EvaluateAgain evaluates a finished run from its evidence and returns its summary. Versions,
// commands and times come from the earlier summary. The criteria of a gate are decided again.
func EvaluateAgain(dir string) (summary.Run, error) {
	sum, err := summary.Read(dir)
	if err != nil {
		return sum, err
	}
	if sum.OfFirstRelease() {
		return evaluateFirstRelease(dir, sum)
	}
	if sum.NotRun == "" || len(sum.Scenarios) > 0 { // else nothing was run, and nothing passed
		if err := NewEvaluator().EvaluateRun(dir, &sum); err != nil {
			return sum, err
		}
	}
	if sum.Gate != nil {
		sum.Gate, err = decideGateAgain(sum)
	}
	return sum, err
}
