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

// lateMarker returns a new bridge, and a function that gives it a batch of confirmations.
func lateMarker(t *testing.T, w *world) (b *Bridge, confirm func(bookings ...int)) {
	b = w.newBridge()
	return b, func(bookings ...int) {
		var records []*kgo.Record
		for _, n := range bookings {
			records = append(records, event(t, int64(n), contract.BookingConfirmed, fmt.Sprint("b", n)))
		}
		w.steps = nil
		require.NoError(t, b.Handle(t.Context(), records))
		require.NoError(t, b.Finish(t.Context()))
	}
}

func TestARepeatedEventPublishesNothingBeforeOrAfterItsMark(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		b, confirm := lateMarker(t, w)
		confirm(1)
		time.Sleep(markAfter)
		confirm(1, 2)
		require.Equal(t, []string{"insert", "publish"}, w.steps)

		time.Sleep(markEvery)
		confirm(3)
		require.NotNil(t, w.rows["ticket:b1"].PublishedAt)
		require.Nil(t, w.rows["ticket:b2"].PublishedAt)
		require.Len(t, b.unmarked.publishedAt, 2)
		confirm(1, 2, 3)
		require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b2": 1, "ticket:b3": 1}, w.published)

		_, afterRestart := lateMarker(t, w)
		afterRestart(1, 2)
		require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b2": 2, "ticket:b3": 1}, w.published)
	})
}

func TestTheMarksOfABurstAreWrittenInChunks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		_, confirm := lateMarker(t, w)
		for booking := range maxMarks + 1 {
			confirm(booking)
		}
		time.Sleep(time.Hour)
		confirm(2 * maxMarks)
		require.Equal(t, []string{"insert", "publish", "mark", "mark"}, w.steps)
	})
}
