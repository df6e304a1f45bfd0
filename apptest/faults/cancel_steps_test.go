package faults

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCancellingAtStepsGivesUpOnAnApplicationThatHangs(t *testing.T) {
	const steps, wait = 14, time.Minute
	for name, c := range map[string]struct {
		grace, takes time.Duration
		met          int
	}{
		"many steps":      {5 * time.Second, 14 * time.Second, steps},
		"a long grace":    {10 * time.Minute, 10*time.Minute + time.Second, steps},
		"each step hangs": {5 * time.Second, wait, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newStepWatch(&armed{Application: &Application{}, Params: Params{Wait: wait}})
			w.breaks.Steps = make([]Step, 1+steps)
			met, missed, err := w.cancelAtSteps(t.Context(), c.grace, func(context.Context, int) (Case, bool, error) {
				time.Sleep(c.takes)
				return Case{}, true, nil
			})
			require.NoError(t, err)
			require.Equal(t, []int{c.met, steps - c.met}, []int{len(met), len(missed)}, name)
		})
	}
}
