package outbox

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheRecoveryTimeFollowsTheDefaultTimers(t *testing.T) {
	t.Parallel()
	c := Config{}.withDefaults()
	inBackoff := c.backoff().Max
	inNewTerm := c.DeliveryTimeout + probeTimeout + 3*c.StandbyInterval
	require.Equal(t, max(inBackoff, inNewTerm)+c.ProduceTimeout, RecoveryTime)
}
