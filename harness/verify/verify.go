// Package verify evaluates a history: see [Evaluate]. Nothing here asks the running system.
//
// Each invariant is a [Check] in a file of its name, with the helpers that only it uses. A check reads the parts of
// the [Evidence] that it needs, and writes to a [Report]. The parts never use a check.
//
// [Checks] lists the checks. To add one, copy a file such as one_row_per_key.go, and
// add the check to [Checks]. Add a history that fails it to golden_test.go. A run
// uses the check if its scenario names it: see EveryEmail in harness/runner/scenario.go.
// The checks of single scenarios are in package scenariocheck.
//
// Package verify reads package evidence, and uses the fakes' types and decoders. It must not import system/.
package verify

// Verdict is the outcome of a run; a later one outweighs an earlier.
type Verdict string

// The verdicts, from best to worst.
const (
	Pass         Verdict = "pass"
	SkippedRun   Verdict = "skipped"       // with a reason
	Invalid      Verdict = "invalid"       // no traffic, no witness, a minimum missed
	Undecided    Verdict = "undecided"     // still moving at the time limit
	HarnessError Verdict = "harness-error" // the harness itself failed
	Fail         Verdict = "fail"
)

// lattice gives each verdict its rank and its exit code.
var lattice = map[Verdict]struct{ rank, exit int }{
	Pass: {0, 0}, SkippedRun: {1, 0}, Invalid: {2, 3}, Undecided: {3, 2}, HarnessError: {4, 4}, Fail: {5, 1},
}

// Worse returns the verdict that outweighs the other.
func Worse(a, b Verdict) Verdict {
	if lattice[b].rank > lattice[a].rank {
		return b
	}
	return a
}

// ExitCode of the binary for this verdict.
func (v Verdict) ExitCode() int { return lattice[v].exit }

// Finding is one breach of one invariant.
type Finding struct {
	Invariant string  `json:"invariant"` // "nothing-lost"
	Verdict   Verdict `json:"verdict"`   // fail, invalid, undecided, harness-error
	Key       string  `json:"key"`       // the email's dedupe key, "" if it is about the run
	Text      string  `json:"text"`      // what was expected, what was seen
	// Limit marks a finding that a timeout or slowness can explain: see [MissedLimit].
	Limit bool `json:"time_limit,omitempty"`
	// Timeline is the email's life in order, one line per piece of evidence.
	Timeline []string `json:"timeline,omitempty"`
}
