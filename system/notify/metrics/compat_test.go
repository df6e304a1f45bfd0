package metrics

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMetricsOfTheFirstReleaseHaveTodaysValues(t *testing.T) {
	t.Parallel()
	s := New()
	gather := func() map[string]string {
		families, err := s.Registry.Gather()
		require.NoError(t, err)
		values := map[string]string{}
		for _, f := range families {
			values[f.GetName()] = fmt.Sprint(f.GetType(), f.GetMetric())
		}
		return values
	}
	s.Held("ticket", 1.5)
	s.Sample(LeasesExpired, 3, "marketing")
	values := gather()
	for old, today := range map[string]string{"notifyd_hold_seconds": "notifyd_claim_seconds", "notifyd_leases_over": "notifyd_leases_expired"} {
		require.NotEmpty(t, values[today])
		require.Equal(t, values[today], values[old])
	}
	s.SampleFailed("database", LeasesExpired)
	require.NotContains(t, gather(), "notifyd_leases_over", "an outdated value is not shown")
}
