package budget

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

// sentWithin returns how many of 100 requests the provider accepts in a time. Each was throttled before.
func sentWithin(b *Budget, class Class, limit time.Duration) (sent int) {
	end := time.Now().Add(limit)
	for sent < 100 && request(b, class, time.Until(end), Reply{Result: provider.Accepted, Again: true}) {
		sent++
	}
	return sent
}

func TestARateFromProbesDoesNotOutlastTheOutage(t *testing.T) {
	throttled := Reply{Result: provider.Throttled}
	for name, c := range map[string]struct {
		class Class
		last  []Reply // of the outage
	}{
		"tickets, after one probe was accepted": {Ticket, []Reply{ok, throttled}},
		"marketing":                             {Marketing, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				b := New(Config{Store: newMemory()})
				for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
					require.True(t, request(b, c.class, time.Minute, throttled))
				}
				for _, reply := range c.last {
					require.True(t, request(b, c.class, time.Minute, reply))
					time.Sleep(time.Second)
				}
				require.Equal(t, 100, sentWithin(b, c.class, 45*time.Second))
			})
		})
	}
}

func TestAMeasurementOfProbesIsDroppedOnceEmailsPassFaster(t *testing.T) {
	t.Parallel()
	const openedAt = time.Minute
	s := state{ClosedAt: openedAt - 2*time.Second, ThrottledAt: openedAt - time.Second, Accepted: history{{openedAt - 3*time.Second, 1}}}
	for i := range 6 {
		at := openedAt + time.Duration(i)*cellWidth
		s.accepted(event{Reply: Reply{Again: i == 5}, began: at, at: at}, Limits{})
	}
	require.Zero(t, s.Pace.Limit)
}

func TestAFailureOfTheAccountPausesEveryProcessUntilProbesStopFailing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory(), Limits: Limits{Rate: 100}}
		reported, other := New(cfg), New(cfg)
		for range 5 {
			reported.AccountFailed()
			time.Sleep(10 * time.Millisecond)
			require.True(t, reported.isAccountPaused())
			require.True(t, request(other, Lookup, time.Second, ok))
			require.False(t, request(other, Urgent, 9*time.Second, ok))
			require.Contains(t, other.PauseReason(Ticket), "paused")
			require.True(t, request(other, Ticket, 2*time.Second, Reply{Result: provider.NotSent}))
			require.True(t, request(other, Ticket, time.Second, ok), "a probe")
			require.False(t, request(reported, Ticket, 5*time.Second, ok), "only one")
		}
		require.Equal(t, 100, sentWithin(other, Ticket, 20*time.Second))
		require.False(t, reported.isAccountPaused())
	})
}
