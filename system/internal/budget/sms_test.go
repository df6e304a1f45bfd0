package budget

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/notify/alerts"
	"mailproof/system/notify/metrics"
)

func TestStatedRateCountsSegments(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, began := New(Config{Limits: Limits{Rate: 1}, Store: newMemory()}), time.Now()
		for range 50 {
			require.True(t, request(b, Ticket, time.Minute, Reply{Kind: Accepted, Segments: 3}))
		}
		require.InDelta(t, 150/headroom, time.Since(began).Seconds(), 10)
	})
}

func TestRunOfSenderFailuresPausesEveryProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg, raised := Config{Store: newMemory(), SMS: true}, &observer{alerts: map[alerts.Alert]bool{}}
		sender, receiver := New(cfg), New(cfg)
		go sender.Run(t.Context(), raised, metrics.New())
		sendsFreely := func() bool {
			time.Sleep(3 * refreshEvery)
			request(sender, Ticket, time.Second, Reply{Kind: Accepted}) // may be the probe
			return request(sender, Ticket, time.Second, Reply{Kind: Accepted})
		}
		fail := func(recipients int) {
			for i := range 2 * failingRun {
				receiver.SenderFailed(fmt.Sprint(i % recipients))
			}
		}
		fail(1)
		require.True(t, sendsFreely(), "one number proves nothing")
		fail(failingRun)
		require.False(t, sendsFreely())
		require.Equal(t, 1, raised.count())
		require.True(t, request(sender, Ticket, failingProbeGap, Reply{Kind: Accepted}))
		receiver.Delivered()
		require.True(t, sendsFreely())
		fail(failingRun)
		require.False(t, sendsFreely())
		time.Sleep(failingFor)
		require.True(t, sendsFreely(), "no further failure was reported")
	})
}
