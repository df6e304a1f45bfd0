package parallel

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/usage"
)

func TestAPauseOfHeavyRunsIsNoRoom(t *testing.T) {
	a, old := Admission{CPU: time.Minute}, []time.Duration{time.Hour, time.Hour}
	require.False(t, a.Admits(usage.Load{Own: 2}, old))
	var idle time.Duration
	for ; !a.Admits(usage.Load{Free: 2}, old) && idle < time.Minute; idle += Tick {
	}
	require.InDelta(t, 7, idle.Seconds(), 3)
}

func TestJobsFollowTheCostOfARun(t *testing.T) {
	const megabyte = 1 << 20
	for name, c := range map[string]struct {
		cost Cost
		jobs int
	}{
		"light":            {Cost{Services: 0.02, Seconds: 3, Memory: 50 * megabyte}, 20},
		"much memory":      {Cost{Seconds: 3, Memory: 1400 * megabyte}, 3},
		"more than is had": {Cost{Seconds: 3, Memory: 9000 * megabyte}, 1},
		"slow services":    {Cost{Services: 40, Seconds: 10, Memory: 500 * megabyte}, 4},
		"a shared file":    {Cost{Shared: "/srv/shop.db"}, 1},
	} {
		jobs, why := c.cost.Jobs(20, 2, 8000*megabyte)
		require.Equal(t, c.jobs, jobs, name)
		require.Equal(t, jobs < 20, why != "", name)
	}
}
