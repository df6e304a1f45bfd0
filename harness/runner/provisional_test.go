package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
	"mailproof/loadgen"
)

func TestProvisionalFiguresCountOnlyStoredCopiesOfTimedTicketsAndMarketing(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	attempts := []ledger.Attempt{
		{Key: "campaign:a:1", Stored: true, DotAt: second},
		{Key: "campaign:a:1", Stored: true, DotAt: 2 * second},
		{Key: "campaign:a:2", DotAt: second},
		{Key: "ticket:cancelled", Stored: true, DotAt: 90 * second},
		{Key: "ticket:1", DotAt: 2 * second},
		{Key: "ticket:1", Stored: true, DotAt: 4 * second},
	}
	require.Equal(t, Provisional{
		Marketing: Arrivals{Expected: 2, Arrived: 1, Duplicates: 1}, Tickets: Arrivals{Expected: 1, Arrived: 1}, P95: 3 * time.Second,
	}, provisionalOf(attempts, 2, map[string]int64{"ticket:1": second}))
	require.Equal(t, loadgen.Never, provisionalOf(attempts, 2, map[string]int64{"ticket:1": second, "ticket:2": second}).P95)
}
