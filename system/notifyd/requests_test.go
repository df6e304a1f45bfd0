package notifyd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
)

func TestAProcessHasOnlyTheLanesThatItCanSend(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	require.Equal(t, []string{"ticket", "marketing"}, lanes.Names(cfg))
	cfg.TwilioURL = "http://127.0.0.1:1"
	require.Equal(t, []string{"ticket", "marketing", "sms"}, lanes.Names(cfg))
	cfg.Templates = "emails"
	require.Equal(t, []string{"ticket", "marketing", "urgent", "transactional", "urgent-sms", "sms"}, lanes.Names(cfg))
}
