package budget

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/sms"
)

func TestPauseReasonNamesWhatWaits(t *testing.T) {
	b := New(Config{Limits: Limits{DailyQuota: 10}})
	now := b.clock() + b.offset
	require.Empty(t, b.PauseReason(Marketing))

	b.view.count(now, Marketing, b.cfg.Limits, 8)
	require.Contains(t, b.PauseReason(Marketing), "daily quota")
	require.Empty(t, b.PauseReason(Ticket))

	b.view.ClosedAt, b.view.ThrottledAt = now, now
	require.Contains(t, b.PauseReason(Ticket), "throttles")
	b.view.ClosedAt, b.view.ThrottledAt = now-time.Hour, now-time.Hour
	require.Empty(t, b.PauseReason(Ticket), "an idle process does not refresh its view")

	for i := range sms.PauseThreshold {
		b.view.Countries.Fail(now, sms.DestinationOf(fmt.Sprint("+1415555010", i)))
	}
	require.Contains(t, b.PauseReason(Ticket), "paused for +1 US,")
}

func TestErrorOfUSCarriersDelaysNoCanadian(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(Config{SMS: true})
		for i := range sms.PauseThreshold {
			b.CountryFailed(fmt.Sprint("+1415555010", i))
		}
		const washington, toronto = "+12025550100", "+14165550100"
		require.Zero(t, b.Admit(toronto))
		b.DeliveredTo(toronto)
		require.Positive(t, b.Admit(washington), "a delivery in Canada proves nothing about the US")
	})
}
