package benchmarks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHopsLieEndToEnd(t *testing.T) {
	t.Parallel()
	end := map[string]int64{}
	for i, hop := range hopNames {
		end[hop] = int64(time.Duration(i+2) * time.Millisecond)
	}
	end["relay"] = end["commit"] - 1 // a record's whole milliseconds
	run := &ticketRun{keys: []string{"a", "b"}, intended: []int64{ms, ms}, answered: []int64{3 * ms, 0}}
	got := run.hops(map[string]map[string]int64{"a": end, "b": {"commit": 2 * ms}})
	require.Equal(t, Samples{1000, never}, got["commit"], "a ticket without evidence of a hop has no figure in any")
	require.Equal(t, Samples{0, never}, got["relay"])
	require.Equal(t, Samples{2000, never}, got["Kafka"])
	require.Equal(t, Samples{10_000, never}, got[endToEnd])
	require.Equal(t, Samples{2000, never}, got[answer])
}
