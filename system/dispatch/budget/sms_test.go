package budget

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/metrics"
	"mailproof/system/provider"
)

func TestStatedRateCountsSegments(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, began := New(Config{Limits: Limits{Rate: 1}, Store: newMemory()}), time.Now()
		for range 50 {
			require.True(t, request(b, Ticket, time.Minute, Reply{Result: provider.Accepted, Segments: 3}))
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
			request(sender, Ticket, time.Second, Reply{Result: provider.Accepted}) // may be the probe
			return request(sender, Ticket, time.Second, Reply{Result: provider.Accepted})
		}
		fail := func(recipients int) {
			for i := range 2 * sms.PauseThreshold {
				receiver.SenderFailed(fmt.Sprint(i % recipients))
			}
		}
		fail(1)
		require.True(t, sendsFreely(), "one number proves nothing")
		fail(sms.PauseThreshold)
		require.False(t, sendsFreely())
		require.Equal(t, 1, raised.count())
		require.True(t, request(sender, Ticket, failingProbeGap, Reply{Result: provider.Accepted}))
		receiver.DeliveredTo("+4915112345678")
		require.True(t, sendsFreely())
		fail(sms.PauseThreshold)
		require.False(t, sendsFreely())
		time.Sleep(sms.RunLifetime)
		require.True(t, sendsFreely(), "no further failure was reported")
	})
}

func TestFailuresInOneCountryPauseOnlyThatCountry(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const failed, fresh, german = "+12025550100", "+12025550199", "+4915112345678"
		cfg, raised := Config{Store: newMemory(), SMS: true}, &observer{alerts: map[alerts.Alert]bool{}}
		sender, receiver := New(cfg), New(cfg)
		go sender.Run(t.Context(), raised, metrics.New())
		for i := range sms.PauseThreshold {
			receiver.CountryFailed(fmt.Sprint("+1202555010", i))
		}
		receiver.DeliveredTo(german)
		time.Sleep(3 * refreshEvery)
		require.Positive(t, sender.Admit(fresh), "a delivery to another country proves nothing")
		require.Equal(t, 1, raised.count())
		for range 10 {
			require.True(t, request(sender, Ticket, time.Second, Reply{Result: provider.Accepted}))
			require.Zero(t, sender.Admit(german))
		}

		time.Sleep(failingProbeGap)
		require.Positive(t, sender.Admit(failed))
		require.Zero(t, sender.Admit(fresh), "the probe")
		require.Positive(t, sender.Admit(fresh))
		time.Sleep(3 * refreshEvery)
		require.Positive(t, sender.Admit(fresh))

		receiver.DeliveredTo(fresh)
		time.Sleep(3 * refreshEvery)
		require.Zero(t, sender.Admit(failed))
	})
}
