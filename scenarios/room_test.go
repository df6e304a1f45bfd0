package scenarios

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLargeVariantsRunBesideSmallOnesAndNotAfterThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		large, small := Scenario{Cost: 1.25, Expect: 10 * time.Second}, Scenario{Cost: 0.75, Expect: 30 * time.Second}
		var places []place
		for _, s := range []Scenario{small, small, large, large, large, large, large, large} {
			places = append(places, place{scenario: s})
		}
		var running sync.WaitGroup
		began := time.Now()
		running.Go(func() {
			(&Runner{Parallel: 4, Cores: 2}).runTogether(t.Context(), places, func(p place, _ func()) { time.Sleep(p.scenario.Expect) })
		})
		running.Wait()
		require.Equal(t, time.Minute, time.Since(began))
	})
}
