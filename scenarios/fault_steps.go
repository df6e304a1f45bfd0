package scenarios

import (
	"errors"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

func stoppableProcess(env *runner.Env, name string) faults.Stoppable {
	p, _ := env.Process(name).(faults.Stoppable)
	return p
}

// impossibleFaults returns faults that are skipped, with the reason.
func impossibleFaults(env *runner.Env, names []string, why string) []faults.Fault {
	outages := make([]faults.Outage, len(names))
	for i, name := range names {
		outages[i] = faults.Outage{Title: name, Unavailable: errors.New(why)}
	}
	return env.InTurn(outages...)
}

func errorOf[T any](_ T, err error) error { return err }
