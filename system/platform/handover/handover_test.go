package handover

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/retry"
)

var errDown = errors.New("down")

func TestOnlyALastingFailureIsAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		isDown       func(at time.Duration) bool
		failureTakes time.Duration
		isOutage     bool
	}{
		"refused":        {isDown: func(time.Duration) bool { return true }, isOutage: true},
		"silent":         {isDown: func(time.Duration) bool { return true }, failureTakes: 10 * time.Second, isOutage: true},
		"short outages":  {isDown: func(at time.Duration) bool { return at%After < After-time.Second }},
		"paused process": {isDown: func(at time.Duration) bool { return at < After }, failureTakes: time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			err := Watch{Probe: func(context.Context) error {
				if !c.isDown(time.Since(began)) {
					return nil
				}
				time.Sleep(c.failureTakes)
				return errDown
			}}.AwaitOutage(ctx)
			require.Equal(t, c.isOutage, errors.Is(err, errDown), name)
			if c.isOutage {
				require.WithinRange(t, time.Now(), began.Add(30*time.Second), began.Add(35*time.Second), name)
			}
		})
	}
}

func TestTheEndOfAnOutageIsSeenSoonWithoutSpinning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repaired := time.Now().Add(time.Minute)
		var probes []time.Time
		w := Watch{Probe: func(context.Context) error {
			probes = append(probes, time.Now())
			if time.Now().Before(repaired) {
				return errDown
			}
			return nil
		}}
		require.NoError(t, w.AwaitWorking(t.Context(), retry.Retrier{Backoff: retry.Default(), Log: slog.New(slog.DiscardHandler)}, "test"))
		require.LessOrEqual(t, time.Since(probes[len(probes)-2]), 500*time.Millisecond)
		require.Less(t, len(probes), 250)
	})
}
