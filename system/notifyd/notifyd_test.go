package notifyd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notifyd/config"
	"mailproof/system/wiring"
)

// Resend forgets a key after a day. An attempt after that would send a second email.
func TestAttemptsEndBeforeTheKeyIsForgotten(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		transport string
		policy    delivery.Policy
		limited   bool
	}{
		{"resend", delivery.Idempotent, true},
		{"resend", delivery.AtMostOnce, true},
		{"smtp", delivery.Idempotent, true},
		{"smtp", delivery.AtLeastOnce, false},
	} {
		s := &connections{process: process{cfg: config.Config{
			Settings:     wiring.Settings{Transport: c.transport, KeyLifetime: time.Hour},
			TicketPolicy: c.policy,
		}}}
		require.Equal(t, c.limited, s.shared().KeyLifetimeOf(contract.TicketConfirmation) > 0, "%s, %s", c.transport, c.policy)
	}
}
