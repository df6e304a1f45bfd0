package scenariocheck

import (
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// The witness of an experiment has both outcomes.
const (
	WantMark = "expected outcome: "
	SeenMark = "; seen outcome: "
)

var experimentsCheck = verify.Check{
	Name:      "expected-outcome",
	Statement: "Each experiment of the requirements has its expected outcome.",
	Run:       checkExperiments,
}

func checkExperiments(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		want, seen, ok := strings.Cut(strings.TrimPrefix(f.Witness, WantMark), SeenMark)
		if !ok {
			continue // without a witness the run is invalid
		}
		r.Looked(1)
		if seen != want {
			r.Slowed(evidence.Span{From: f.Start, To: f.End}, "", "%s: %s", f.Name, f.Witness)
		}
	}
}
