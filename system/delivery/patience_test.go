package delivery

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
)

func TestTicketsDoNotDependOnTheStatementOfOthers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ first, wait time.Duration }{
		"it hangs":             {first: time.Minute, wait: patience},
		"the shared one fails": {first: time.Millisecond, wait: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, first := NewLowLatencyStore(Attempts{}, time.Minute), uuid.New()
				g.changes.several = func(context.Context, []change) ([]*changeResult, error) { return nil, errors.New("connection reset") }
				g.changes.one = func(_ context.Context, q change) (changeResult, error) {
					if q.id() == first {
						time.Sleep(c.first)
					}
					return changeResult{}, nil
				}
				began, done := time.Now(), make(chan error, 3)
				for _, id := range []uuid.UUID{first, uuid.New(), uuid.New()} {
					go func() {
						if _, err := g.Claim(t.Context(), id, uuid.New()); id != first {
							done <- err
						}
					}()
					synctest.Wait()
				}
				defer time.Sleep(c.first)
				require.NoError(t, errors.Join(<-done, <-done))
				require.Equal(t, c.wait, time.Since(began))
			})
		})
	}
}
