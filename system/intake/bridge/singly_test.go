package bridge

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
)

// A program that sets none of the optional functions gets the same result with more statements. The replay of a parked
// event also relies on the immediate mark.
func TestFallbacksGiveTheSameResultAndMarkAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const cancellations = 2 * keysAtOnce
		records := []*kgo.Record{event(t, 1, contract.BookingConfirmed, "b1"), requested(2, "r1"), requested(3, refusedKey)}
		for i := range int64(cancellations) {
			records = append(records, event(t, 4+i, contract.BookingCancelled, fmt.Sprint("c", i)))
		}
		shipped := newWorld()
		require.NoError(t, shipped.process(t, records))

		w := newWorld()
		w.slow = time.Second
		w.bridge = w.newBridge()
		w.bridge.cfg.CancelEach = nil
		w.bridge.cfg.ApplyEach = nil
		w.bridge.cfg.MarkWaiting = nil
		began := time.Now()
		require.NoError(t, w.process(t, records))
		require.Equal(t, 2*w.slow, time.Since(began), "cancellations of different bookings run at the same time")
		require.NotNil(t, w.rows["ticket:b1"].PublishedAt)
		require.Equal(t, shipped.states(), w.states())
		require.Equal(t, shipped.published, w.published)
		require.Equal(t, shipped.parked, w.parked)
		require.Len(t, w.parked, 1)
		require.Equal(t, map[string]bool{"r1": true}, w.requests)
	})
}
