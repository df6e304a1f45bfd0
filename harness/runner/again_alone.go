package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// firstRunSuffix ends the name of the folder of a run that was repeated alone.
const firstRunSuffix = "-beside-others"

// company tells which variants shared the machine.
type company struct {
	mu             sync.Mutex
	running, begun int
}

// enter notes that a variant begins. leave reports whether another one ran at any time since.
func (c *company) enter() (leave func() (shared bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.begun = c.running+1, c.begun+1
	shared, begun := c.running > 1, c.begun
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running--
		return shared || c.begun > begun
	}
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
