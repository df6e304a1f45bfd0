package scenarios

import (
	"net/mail"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
)

func TestEachBookingHasItsResponseAndSoHasItsAddress(t *testing.T) {
	t.Parallel()
	const responseShares = 50
	s := permanentErrors()
	draw := func(seed uint64) runner.Plan {
		return runner.Plan{DuringFaults: s.Schedule(s.Variants[0], seed).Customers}
	}
	plan := draw(7)
	require.Equal(t, plan, draw(7))
	require.NotEqual(t, plan, draw(8))
	count, shares, seen := map[string]int{}, 0, map[string]bool{}
	for _, b := range plan.DuringFaults {
		f, ok := responses.For(b.Recipient)
		require.True(t, ok, b.Recipient)
		count[f.Name]++
		require.False(t, seen[b.Recipient], "one email per recipient")
		seen[b.Recipient] = true
		a, err := mail.ParseAddress(b.Recipient)
		isAddress := err == nil && a.Address == b.Recipient
		require.Equal(t, f.Forms == nil, isAddress, b.Recipient)
	}
	for _, f := range responses.OfEmails() {
		shares += f.Share
		require.InDelta(t, len(plan.DuringFaults)*f.Share/responseShares, count[f.Name], 12, f.Name)
		for _, g := range responses.OfEmails() {
			require.True(t, f.Name == g.Name || !strings.Contains(f.Name, g.Name), "%s is told from %s by its address", f.Name, g.Name)
		}
	}
	require.Equal(t, responseShares, shares)
	for _, b := range mustPlan(t, 7, s.Name, s.Sample().Load).Baseline {
		_, ok := responses.For(b.Recipient)
		require.False(t, ok, b.Recipient)
	}
}
