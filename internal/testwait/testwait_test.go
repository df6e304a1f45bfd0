package testwait_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

type recorder struct {
	deadline time.Time
	failure  string
}

func (r *recorder) Helper()                           {}
func (r *recorder) Deadline() (time.Time, bool)       { return r.deadline, !r.deadline.IsZero() }
func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestAWaitEndsWhenTheConditionHolds(t *testing.T) {
	for name, c := range map[string]struct{ timeout, trueAfter time.Duration }{
		"late":               {timeout: 10 * time.Minute, trueAfter: 4 * time.Minute},
		"without a deadline": {trueAfter: 11 * time.Minute},
		"with no time left":  {timeout: -time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, r := time.Now(), &recorder{}
				if c.timeout != 0 {
					r.deadline = start.Add(c.timeout)
				}
				testwait.Until(r, func() bool { return time.Since(start) >= c.trueAfter }, "the clock")
				require.Empty(t, r.failure)
				require.WithinRange(t, time.Now(), start.Add(c.trueAfter), start.Add(c.trueAfter+time.Second))
			})
		})
	}
}

func TestEachFailedWaitReportsBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{deadline: time.Now().Add(time.Minute)}
		var log strings.Builder
		testwait.Until(r, func() bool { log.Reset(); log.WriteString("written meanwhile"); return false }, "row %d; log: %s", 7, &log)
		require.Contains(t, r.failure, "waiting for: row 7; log: written meanwhile")
		require.InDelta(t, 30, time.Until(r.deadline).Seconds(), 1)

		calls := 0
		testwait.UntilNoError(r, func() error { calls++; return fmt.Errorf("call %d failed", calls) }, "the server")
		require.Contains(t, r.failure, "waiting for: the server")
		require.Contains(t, r.failure, fmt.Sprintf("call %d failed", calls))
		require.InDelta(t, 15, time.Until(r.deadline).Seconds(), 1)
	})
}
