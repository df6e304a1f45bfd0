package scenarios

import (
	"errors"
	"math/rand/v2"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// drawGap draws a pause between lo and hi at each call.
func drawGap(r *rand.Rand, lo, hi time.Duration) func() time.Duration {
	return func() time.Duration { return lo + time.Duration(r.Int64N(int64(hi-lo))) }
}

func drawGaps(r *rand.Rand, n int, lo, hi time.Duration) []time.Duration {
	gaps := make([]time.Duration, n)
	draw := drawGap(r, lo, hi)
	for i := range gaps {
		gaps[i] = draw()
	}
	return gaps
}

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
	return outagesInTurn(env, outages...)
}

func errorOf[T any](_ T, err error) error { return err }

func outcomeOf(err error) evidence.OpOutcome {
	if err != nil {
		return evidence.OpUnknown
	}
	return evidence.OpOK
}
