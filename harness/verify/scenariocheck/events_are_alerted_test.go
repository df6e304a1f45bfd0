package scenariocheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestEachBadEventNeedsItsAlert(t *testing.T) {
	t.Parallel()
	for second, findings := range map[string]int{"event-parked": 0, "mail-expired": 1} {
		h := &evidence.History{
			Meta:   &evidence.Meta{},
			Faults: []evidence.Fault{{Name: "malformed-events", Count: 2}},
			Final:  &evidence.Final{Alerts: []evidence.Alert{{Kind: "event-parked"}, {Kind: second}}},
		}
		require.Len(t, runChecks(h, nil, eventsAreAlerted), findings, second)
	}
}
