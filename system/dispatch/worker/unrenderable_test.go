package worker

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func TestAnEmailWaitsAnHourForOtherTemplates(t *testing.T) {
	t.Parallel()
	mismatch := &render.TemplateMismatchError{Err: errors.New("there is no template")}
	for name, c := range map[string]struct {
		err        error
		failingFor time.Duration // 0: this is the first failure
		outcome    string
		wait       time.Duration
	}{
		"the first failure of an old email": {mismatch, 0, "transient, free", delays[0]},
		"the last wait ends with the hour":  {mismatch, time.Hour - time.Second, "transient, free", time.Second},
		"the hour is over":                  {mismatch, time.Hour, "permanent", 0},
		"no template could help":            {provider.ErrAddress, 0, "permanent", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.render = func(delivery.Row) ([]byte, error) { return nil, c.err }
			w.settled = settledAs(delivery.Failed, c.wait)
			row := w.claims[0].Row
			row.CreatedAt = row.ChangedAt.Add(-24 * time.Hour)
			row.FirstClaimedAt = &row.CreatedAt
			if c.failingFor > 0 {
				row.UnrenderableSince = new(row.ChangedAt.Add(-c.failingFor))
			}
			require.Equal(t, []string{"claim", c.outcome}, w.run(t, body(t))[:2])
			require.Equal(t, c.wait, w.refusal.RetryAfter)
			require.Equal(t, c.wait > 0, w.refusal.Unrenderable)
		})
	}
}
