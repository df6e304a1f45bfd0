package runner

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyCustomersAtResendKeepToASCII(t *testing.T) {
	t.Parallel()
	load := Load{Bookings: 400, PerSecond: 100}
	scheduled := mustPlan(t, 1, "schedule", load).DuringFaults
	for _, s := range []Scenario{
		{Name: "drawn", Load: load},
		{Name: "scheduled", Adjust: func(p *Plan, _ *rand.Rand) { p.DuringFaults = scheduled }},
	} {
		addresses := func(v Variant) []string {
			plan, err := s.planFor(v, 1)
			require.NoError(t, err)
			return recipients(plan.DuringFaults)
		}
		const notASCII = `[^\x00-\x7f]`
		atResend := addresses(IdempotentHTTP())
		require.NotRegexp(t, notASCII, atResend, s.Name)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(atResend))), 400, s.Name)
		require.Regexp(t, notASCII, addresses(AtLeastOnce()), s.Name)
	}
}

func recipients(bookings []Booking) (all []string) {
	for _, b := range bookings {
		all = append(all, b.Recipient)
	}
	return all
}
