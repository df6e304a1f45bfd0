package summary

import (
	"mailproof/harness/verify"
)

// Gate is the decision on the acceptance criteria. It is part of the summary of a run
// that was made for them.
type Gate struct {
	Verdict verify.Verdict `json:"verdict"`
	// Short says that the retry delays were shortened: criteria about the real
	// ones were not decided.
	Short bool `json:"short"`
	// Only lists the criteria that were asked for; empty means all.
	Only     []string    `json:"only,omitempty"`
	Criteria []Criterion `json:"criteria"`
	// Busy lists the criteria to repeat on a quiet machine. It is empty unless a busy machine
	// is the only reason why the gate has not passed.
	Busy []string `json:"busy,omitempty"`
}

// Criterion is one acceptance criterion and what decided it.
type Criterion struct {
	ID      string         `json:"id"`   // AC1
	Text    string         `json:"text"` // what must hold
	Verdict verify.Verdict `json:"verdict"`
	// Figure is what was measured, one line.
	Figure string `json:"figure"`
	// Reason says why it is not a pass; empty for one.
	Reason string `json:"reason,omitempty"`
	// SecondTries has a sentence for each variant that passed only when it ran again alone, with the first reason.
	SecondTries []string `json:"second_tries,omitempty"`
	// Variants that decide it, and the files below the run's folder that hold the
	// evidence. The file of the variant that gave the reason comes first.
	Variants []string         `json:"variants,omitempty"`
	Evidence []string         `json:"evidence,omitempty"`
	Findings []verify.Finding `json:"findings,omitempty"`
	Seconds  float64          `json:"seconds"` // of its variants
	Command  string           `json:"command"` // runs this one again
}

// Red lists the criteria that are neither passed nor skipped.
func (g Gate) Red() []Criterion {
	var red []Criterion
	for _, c := range g.Criteria {
		if c.Verdict != verify.Pass && c.Verdict != verify.SkippedRun {
			red = append(red, c)
		}
	}
	return red
}

func (g Gate) Passed() int {
	n := 0
	for _, c := range g.Criteria {
		if c.Verdict == verify.Pass {
			n++
		}
	}
	return n
}
