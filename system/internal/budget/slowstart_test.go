package budget

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The load is that of the benchmark, measured from the first request.
func TestACampaignFindsTheLimitWithFewRefusals(t *testing.T) {
	for _, processes := range []int{1, 3} {
		t.Run(fmt.Sprint(processes), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				run := &trial{limiter: sliding(14, time.Second), takes: 15 * time.Millisecond, stores: 100 * time.Millisecond, tickets: 4, until: 3 * time.Second}
				run.run(t.Context(), processes)
				require.Less(t, run.throttled, 13+4*processes)
				require.Greater(t, run.accepted, 2*14)
			})
		})
	}
}

func TestSlowStartHoldsOnlyMarketingAndNotForLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := New(Config{})
		burst := func(class Class) time.Duration {
			began := time.Now()
			for range 32 {
				place, err := b.Take(t.Context(), class)
				require.NoError(t, err)
				defer place.Done(ok)
			}
			return time.Since(began)
		}
		require.Zero(t, burst(Ticket))
		for range 2 {
			require.Equal(t, 3*time.Second, burst(Marketing), "without any reply")
			for range 100 {
				request(b, Marketing, time.Second, ok)
			}
			require.Zero(t, burst(Marketing))
			time.Sleep(time.Minute)
		}
	})
}
