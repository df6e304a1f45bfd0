package runner

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyCustomersAtResendKeepToASCII(t *testing.T) {
	t.Parallel()
	load := Load{Bookings: 400, PerSecond: 100}
	scheduled := mustPlan(t, 1, "schedule", load).DuringFaults
	for name, s := range map[string]Setup{
		"drawn":     {Load: load},
		"scheduled": {Adjust: Schedule{Customers: scheduled}.plan},
	} {
		addresses := func(v Variant) []string {
			plan, err := s.planFor(name, v, 1)
			require.NoError(t, err)
			return plan.recipients()
		}
		const notASCII = `[^\x00-\x7f]`
		atResend := addresses(IdempotentHTTP())
		require.NotRegexp(t, notASCII, atResend, name)
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(atResend))), 400, name)
		require.Regexp(t, notASCII, addresses(AtLeastOnce()), name)
	}
}
