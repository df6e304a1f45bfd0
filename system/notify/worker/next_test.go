package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/mail"
)

// Without a broker a worker takes the same steps, and has nothing to ack.
func TestNextMakesOneAttempt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set   func(*world)
		found bool
		steps []string
	}{
		"nothing is due": {func(w *world) { w.claims = []delivery.Claim{{}} }, false, []string{"claim"}},
		"accepted":       {func(w *world) { w.settled = settledAs(delivery.Sent, 0) }, true, []string{"claim", "store mail", sending, "accepted"}},
		"dead": {func(w *world) {
			w.sendErr = &mail.PermanentError{Failure: failure(mail.StageRcpt)}
			w.settled = settledAs(delivery.Dead, 0)
		}, true, []string{"claim", "store mail", sending, "permanent", dlx, "alert mail-dead", "mark"}},
		"Postgres is away for a moment": {func(w *world) {
			w.storeErr["claim"], w.away, w.settled = 9, 1, settledAs(delivery.Sent, 0)
		}, true, []string{"claim", "store mail", sending, "accepted"}},
		"a panic": {func(w *world) { w.panics = true }, true, []string{"claim", "store mail", sending, dlx, "alert message-failed"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			c.set(w)
			synctest.Test(t, func(t *testing.T) {
				claim := func(ctx context.Context) (delivery.Claim, time.Time, error) {
					c, err := w.Claim(ctx, rowID, rowID)
					return c, w.clock(), err
				}
				require.Equal(t, c.found, w.worker().Next(t.Context(), claim, func() {}))
			})
			require.Equal(t, c.steps, w.steps)
			for _, a := range w.alerts {
				require.Contains(t, []string{"ticket:b1", "notification/" + rowID.String()}, a.Subject)
			}
		})
	}
}

func TestNextKeepsAWaitingEmailOnlyForAFewSeconds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.sendErr = rejectedAt(mail.StageAuth, 535)
		w.settled = settledAs(delivery.Failed, 0)
		claim := func(ctx context.Context) (delivery.Claim, time.Time, error) {
			c, err := w.Claim(ctx, rowID, rowID)
			return c, w.clock(), err
		}
		began := time.Now()
		require.True(t, w.worker().Next(t.Context(), claim, func() {}))
		require.Equal(t, 5*time.Second, time.Since(began))
	})
}
