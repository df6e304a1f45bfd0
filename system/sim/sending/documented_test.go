package sending

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// documentedTiming is the default timers as the manual states them. If the checks read them from the system, a wrong
// default would excuse the delay that it causes.
func documentedTiming(s schedule) timing {
	documented := timing{
		lease:        45 * sec,
		sendDeadline: 30 * sec,
		dotTimeout:   10 * time.Minute,
		retryDelays:  []time.Duration{10 * sec, time.Minute, 5 * time.Minute},
		maxAttempts:  4,
		backupAfter:  cmp.Or(s.BackupAfter, 5*time.Minute),
	}
	if s.Monolith {
		documented.lease = time.Minute
		documented.retryDelays = append(documented.retryDelays, 15*time.Minute)
		documented.maxAttempts = 5
	}
	return documented
}

func TestTheDefaultTimersAreTheDocumentedOnes(t *testing.T) {
	for _, s := range []schedule{{}, {Monolith: true}} {
		require.Equal(t, documentedTiming(s), loadDefaults(t).timing(s), "monolithd: %v", s.Monolith)
	}
}
