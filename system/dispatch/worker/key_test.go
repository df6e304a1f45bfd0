package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

// OB-09: a key that the receiver may have forgotten is not used while an earlier
// try of it is open; nothing is sent, and the settle says so.
func TestNoAttemptUnderAForgottenKey(t *testing.T) {
	t.Parallel()
	first := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		lifetime   time.Duration
		unresolved int
		age        time.Duration
		sends      bool
	}{
		"old, an earlier attempt is open":   {23 * time.Hour, 2, 23 * time.Hour, false},
		"young":                             {23 * time.Hour, 2, 23*time.Hour - time.Second, true},
		"old, each earlier attempt settled": {23 * time.Hour, 1, 48 * time.Hour, true},
		"the receiver knows no keys":        {0, 2, 48 * time.Hour, true},
	} {
		w := newWorld(t)
		r := w.claims[0].Row
		r.FirstClaimedAt, r.ChangedAt, r.Unresolved = &first, first.Add(c.age), c.unresolved
		w.settled = settledAs(delivery.Unknown, 0)
		if c.sends {
			w.settled = settledAs(delivery.Sent, 0)
		}
		one := w.worker()
		one.cfg.KeyLifetime = c.lifetime
		w.deliver(t.Context(), one, body(t))
		want := []string{"claim", "permanent", "alert mail-unknown", "ack"}
		if c.sends {
			want = []string{"claim", "store mail", sending, "accepted", "ack"}
		}
		require.Equal(t, want, w.steps, name)
	}
}
