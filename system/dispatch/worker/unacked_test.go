package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

func TestAMessageThatReturnsAfterItsRowIsDueIsRecorded(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration][]time.Duration{delays[0]: nil, delays[0] + time.Millisecond: {delays[1]}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.claims = []delivery.Claim{{Status: delivery.Failed, Wait: wait}}
			worker := w.worker()
			var marked []time.Duration
			worker.cfg.MarkDelayed = func(_ context.Context, id uuid.UUID, delay time.Duration) error {
				require.Equal(t, rowID, id)
				marked = append(marked, delay)
				return nil
			}
			w.deliver(t.Context(), worker, body(t))
			require.Equal(t, want, marked)
		})
	}
}
