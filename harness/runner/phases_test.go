package runner

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// withSteps is a sequence of steps that take so long. Its Bookings alone would last for 10 s.
func withSteps(launcher *fakeLauncher, lengths ...time.Duration) Scenario {
	s := small()
	s = s.With(func(s *Setup) {
		s.Load = Load{Bookings: 20, PerSecond: 2, UntilFaultsEnd: true}
		s.FaultTimeout = 30 * time.Second
		s.Checks = append(s.Checks, "faults-under-load")
		s.Faults = func(*Env) []faults.Fault {
			var steps []faults.Outage
			for i, length := range lengths {
				steps = append(steps, faults.Outage{Title: fmt.Sprint("step-", i), Inject: func(ctx context.Context) (faults.Witness, error) {
					return faults.Witness{Text: "seen", Count: 1}, waitFor(ctx, length)
				}})
			}
			return faults.Sequence(launcher.clock, nil, steps...)
		}
	})
	return s
}

func TestEachStepOfASequenceHasItsOwnTimeoutAndCustomers(t *testing.T) {
	launcher := &fakeLauncher{settle: 100 * time.Millisecond}
	sum, _ := inBubble(t, launcher, withSteps(launcher, 25*time.Second, 25*time.Second, 25*time.Second), nil)
	require.Equal(t, verify.Pass, sum.Verdict, "%v", only(t, sum).Findings)
	require.InDelta(t, 150, only(t, sum).Counts.Confirmed, 40, "the load ends with the last step")
}

func TestEachStepOfOneFaultHasItsOwnTimeout(t *testing.T) {
	s := small()
	s = s.With(func(s *Setup) {
		s.FaultTimeout = 30 * time.Second
		s.Faults = func(*Env) []faults.Fault {
			put := func(context.Context, int) (string, error) { return "events", nil }
			return []faults.Fault{faults.NewInputs("inputs", 25*time.Second, 3, put)}
		}
	})
	sum, _ := inBubble(t, &fakeLauncher{settle: 100 * time.Millisecond}, s, nil)
	require.Equal(t, verify.Pass, sum.Verdict, "%v", only(t, sum).Findings)
}

func TestAStepThatTimesOutIsInvalidUnlessTheSystemFailsToo(t *testing.T) {
	for name, c := range map[string]struct {
		launcher *fakeLauncher
		want     verify.Verdict
	}{
		"a correct system": {&fakeLauncher{settle: time.Second}, verify.Invalid},
		"a loss":           {&fakeLauncher{}, verify.Fail},
		"a duplicate":      {&fakeLauncher{settle: time.Second, adjust: func(f *fakeTarget) { f.twice = true }}, verify.Fail},
	} {
		t.Run(name, func(t *testing.T) {
			sum, dir := inBubble(t, c.launcher, withSteps(c.launcher, time.Second, time.Hour, time.Second), nil)
			require.Equal(t, c.want, sum.Verdict, "%v", only(t, sum).Findings)
			h := loadVariant(t, dir)
			for _, f := range h.Faults {
				require.Equal(t, f.Name != "step-0", f.Unfinished, f.Name)
			}
			from, to, _ := h.Phase("faults")
			require.InDelta(t, 31, evidence.Seconds(to-from), 1, "nobody waits for the steps behind it")
		})
	}
}
