package scenariocheck

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestTheRateLimitHoldsForEachProcess(t *testing.T) {
	t.Parallel()
	const gap = int64(time.Second / SlowMarketing)
	for name, c := range map[string]struct {
		at                  func(n int64) int64
		processes, findings int
	}{
		"at the limit":            {func(n int64) int64 { return n * gap }, 1, 0},
		"twice as fast":           {func(n int64) int64 { return n * gap / 2 }, 1, 1},
		"twice as many processes": {func(n int64) int64 { return n * gap / 2 }, 2, 0},
		"a burst after a pause":   {func(n int64) int64 { return min(n, 1) * int64(time.Hour) }, 1, 1},
	} {
		h := &evidence.History{Meta: &evidence.Meta{}, Final: &evidence.Final{}}
		for n := range 100 {
			h.Attempts = append(h.Attempts, evidence.Attempt{
				Key: fmt.Sprint("campaign:", n), Client: fmt.Sprintf("notifyd-%d.marketing-1", n%c.processes), From: c.at(int64(n)), Stored: true,
			})
		}
		require.Len(t, runChecks(h, nil, RateIsLimited), c.findings, name)
	}
}
