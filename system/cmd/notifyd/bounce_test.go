package main

import (
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
)

// awaitBounce waits until the email's report is stored and its event is in Kafka.
func (p *place) awaitBounce(n *process, key, reason string) {
	p.t.Helper()
	p.eventually(key+" has bounced", func() (bool, string) {
		return p.count(`SELECT count(*) FROM outbox WHERE event_type = 'EmailBounced' AND payload->>'dedupe_key' = $1 AND published_at IS NOT NULL`, key) == 1, n.text()
	})
	var story trace.Report
	p.dlq(&story, "trace", "--json", key)
	require.Len(p.t, story.Mails[0].Reports, 1)
	require.Contains(p.t, story.Mails[0].Reports[0].Reason, reason)
	p.t.Log(key, "-", story.Mails[0].Reports[0].Reason)
}

// The rules are tested in package bounce. This shows that notifyd's settings and its command reach them.
func TestBounceEmailIsPipedToTheService(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(map[string]string{"NOTIFYD_BOUNCE_ADDRESS": "bounces@example.test"})
	gone := p.confirmed("gone")
	p.produce(gone)
	p.awaitState(gone.DedupeKey, "SENT")
	attempt := p.mail.Ledger()[0]
	require.Equal(t, "bounces@example.test", attempt.Sender)

	pipe := func(url string) int {
		cmd := exec.CommandContext(t.Context(), binary(t, ""), "bounce", url)
		cmd.Stdin = strings.NewReader("Content-Type: multipart/report; boundary=b\n\n--b\nContent-Type: message/delivery-status\n\n" +
			"Action: failed\nStatus: 5.1.1\n\n--b\nContent-Type: text/rfc822-headers\n\nMessage-ID: " + attempt.MessageID + "\n\n--b--\n")
		_ = cmd.Run() // its exit code says it
		return cmd.ProcessState.ExitCode()
	}
	require.Equal(t, 75, pipe("http://"+n.addr), "the private address")
	require.Equal(t, 0, pipe("http://"+n.await("listening")["webhook_addr"].(string)))
	p.awaitBounce(n, gone.DedupeKey, "hard bounce")
	require.Equal(t, map[string]delivery.SuppressionReason{gone.Data.Recipient: "bounced"}, p.suppressions())
}

// postfix.sh has the addresses and the alias.
func TestPostfixBouncesThroughAnAlias(t *testing.T) {
	if os.Getenv("POSTFIX_LOG") == "" {
		t.Skip("needs Postfix: make postfix-bounces")
	}
	p := newPlace(t, smtp.Options{})
	maps.Copy(p.env, map[string]string{"NOTIFYD_SMTP_ADDR": "127.0.0.1:2525", "NOTIFYD_BOUNCE_ADDRESS": "bounces@example.test"})
	n := p.start(nil) // not at the alias's address
	reasons := map[string]string{"gone": "hard bounce: 5.1.1", "team": "soft bounce: 5.1.1", "full": "soft bounce: 5.2.2", "policy": "soft bounce: 5.7.1"}
	for _, name := range []string{"gone", "team", "full", "policy", "anna"} {
		p.produce(p.confirmed(name))
		p.awaitState("ticket:"+name, "SENT")
	}
	p.eventually("Postfix keeps a bounce that notifyd cannot take", func() (bool, string) {
		log, _ := os.ReadFile(os.Getenv("POSTFIX_LOG")) // it may not exist yet
		return strings.Contains(string(log), "status=deferred"), string(log)
	})
	n.kill()

	n = p.start(map[string]string{"NOTIFYD_WEBHOOK_ADDR": "127.0.0.1:8081", "NOTIFYD_EMAIL_WEBHOOK_PASSWORD": "password-of-the-alias"})
	for name, reason := range reasons {
		p.awaitBounce(n, "ticket:"+name, reason)
	}
	require.Equal(t, map[string]delivery.SuppressionReason{"gone@example.test": "bounced"}, p.suppressions())
	require.Equal(t, len(reasons), p.count(`SELECT count(*) FROM provider_reports`))
}
