package settings

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestChangedListsWhatDiffersAndNoSecret(t *testing.T) {
	t.Parallel()
	require.Equal(t, []evidence.Setting{
		{Name: "GOGC", Value: "50"},
		{Name: "NOTIFYD_MAIL_EVENTS_TOPIC", Value: "off", Default: "mail.events"},
		{Name: "NOTIFYD_MAX_ATTEMPTS", Value: "27", Default: "4"},
		{Name: "NOTIFYD_SMTP_PASWORD", Value: "***"},
		{Name: "NOTIFYD_TICKET_CONSUMERS", Value: "8", Default: "8, growing to 128"},
	}, Changed(map[string]string{
		"GOGC": "50", "NOTIFYD_MAIL_EVENTS_TOPIC": "off", "NOTIFYD_MAX_ATTEMPTS": "27", "NOTIFYD_TICKET_CONSUMERS": "8",
		"NOTIFYD_SMTP_PASSWORD": "hunter2", "NOTIFYD_SMTP_PASWORD": "hunter2", "NOTIFYD_DATABASE_URL": "postgres://ann:hunter2@db",
		"NOTIFYD_STALE_AFTER": "24h0m0s", "NOTIFYD_LEASE": "", "NOTIFYD_TICKET_POLICY": "at-least-once", "NOTIFYD_INSTANCE": "2",
	}))
}

func TestMaxHeldFollowsTheSettings(t *testing.T) {
	t.Parallel()
	require.Equal(t, map[string]int{"ticket": 288, "urgent": 288, "transactional": 40, "sms": 40, "urgent-sms": 40, "marketing": 72}, MaxHeld(nil, false))
	require.Equal(t, 96, MaxHeld(map[string]string{"NOTIFYD_MARKETING_RATE": "0"}, false)["marketing"])
	fixed := MaxHeld(map[string]string{"NOTIFYD_TICKET_CONSUMERS": "8", "NOTIFYD_MARKETING_CONSUMERS": "128", "NOTIFYD_SLOW_SENDS": "4"}, false)
	require.Equal(t, 20, fixed["ticket"])
	require.Equal(t, 164, fixed["marketing"])
	require.Equal(t, map[string]int{"ticket": 72}, MaxHeld(map[string]string{"MONOLITHD_MAX_WORKERS": "20"}, true))
}
