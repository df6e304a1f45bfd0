package budget

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The load is that of the benchmark, measured from the first request. The order of the goroutines
// varies, so the figures are means.
func TestACampaignFindsTheLimitWithFewRefusals(t *testing.T) {
	for _, processes := range []int{1, 3} {
		t.Run(fmt.Sprint(processes), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				const campaigns = 10
				throttled, accepted := 0, 0
				for range campaigns {
					run := &trial{limiter: sliding(14, time.Second), takes: 15 * time.Millisecond, stores: 100 * time.Millisecond, tickets: 4, until: 3 * time.Second}
					run.run(t.Context(), processes)
					throttled, accepted = throttled+run.throttled, accepted+run.accepted
				}
				require.Less(t, throttled/campaigns, 13+4*processes)
				require.Greater(t, accepted/campaigns, 2*14)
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

// One refusal gives no rate, so only the window holds those who have waited.
func TestSlowStartGoesOnAfterASingleRefusal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := New(Config{})
		request(b, Marketing, time.Second, Reply{Kind: Throttled})
		require.True(t, request(b, Marketing, time.Second, ok))
		var given atomic.Int32
		for range 32 {
			go func() {
				if _, err := b.Take(t.Context(), Marketing); err == nil {
					given.Add(1)
				}
			}()
		}
		time.Sleep(stallAfter / 2)
		require.EqualValues(t, firstWindow, given.Load())
		time.Sleep(3 * time.Second)
		require.EqualValues(t, 32, given.Load(), "without any reply")
	})
}
