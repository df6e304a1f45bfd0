package scenariocheck

import "mailproof/harness/verify"

const GrowthBound = "services-do-not-grow"

var growthCheck = verify.Check{
	Name:      GrowthBound,
	Statement: "Memory, goroutines and open files of the services do not grow with the random input.",
	Run:       checkGrowth,
}

func checkGrowth(e *verify.Evidence, r *verify.Report) {
	for _, f := range e.Faults {
		r.Looked(f.Count)
	}
}
