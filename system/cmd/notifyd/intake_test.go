package main

import (
	"maps"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
)

// The rules are tested in their packages. This shows that notifyd's settings reach them.
func TestSendTokenOutcomeTopicAndPurge(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	maps.Copy(p.env, map[string]string{
		"NOTIFYD_HTTP_TOKEN": "token-of-the-operators", "NOTIFYD_SEND_TOKENS": "login:code-:" + requestToken,
		"NOTIFYD_REQUEST_EVENTS_TOPIC": p.env["NOTIFYD_MAIL_EVENTS_TOPIC"], "NOTIFYD_MAIL_EVENTS_TOPIC": "off",
		"NOTIFYD_SWEEPER_INTERVAL": "100ms", "NOTIFYD_UNSUBSCRIBE_UNSIGNED": "all",
	})
	p.exec(`UPDATE goose_delivery SET tstamp = tstamp - interval '61 days'`)
	n := p.start(nil)
	awaitOne := func(rows string) {
		p.eventually(rows, func() (bool, string) { return p.count(`SELECT count(*) FROM `+rows) == 1, n.text() })
	}

	n.answers("POST", "", resetRequest("code-1"), http.StatusCreated, "")
	n.answers("POST", "", resetRequest("invoice-1"), http.StatusForbidden, "code-")
	for _, path := range []string{"/admin/dlq/replay", "/campaigns/code-1/mails"} {
		status, answer, err := n.callWithToken("POST", path, "{}")
		require.NoError(t, err)
		require.Equal(t, http.StatusForbidden, status, answer)
	}
	awaitOne(`outbox WHERE key = 'code-1' AND event_type = 'EmailSent' AND published_at IS NOT NULL`)
	p.exec(`INSERT INTO provider_reports (notification_id, event, provider_id, reason) SELECT id, 'bounced', '', '' FROM notifications`)
	n.answers("GET", "/code-1", "", http.StatusOK, `"event":"bounced"`)

	p.produceRequest("code-2", contract.NotificationRequested, resetRequest("code-2", "template", "missing"))
	awaitOne(`parked_events`)
	p.parked("discard", "--all", "--why", "a test")
	out, err := p.command("", nil, "purge").Output()
	require.NoError(t, err)
	require.JSONEq(t, `{"messages":0,"parked_events":0,"later":1}`, string(out))
	p.exec(`UPDATE parked_events SET decided_at = decided_at - interval '9 days'`)
	awaitOne(`parked_events WHERE body = ''`)

	require.Contains(t, n.text(), "NOTIFYD_UNSUBSCRIBE_UNSIGNED=none")
}
