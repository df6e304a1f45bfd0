package main

import (
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/notify/dlq"
)

func TestTheEnvironmentOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	server, _, err := smtp.SelfSigned()
	require.NoError(t, err)
	authority := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificates[0].Certificate[0]}), 0o600))
	p := newPlace(t, smtp.Options{TLS: server, RequireTLS: true})
	n := p.start(map[string]string{
		"NOTIFYD_SMTP_STARTTLS": "true", "SSL_CERT_FILE": authority, "NOTIFYD_TICKET_POLICY": "resend", "NOTIFYD_MARKETING_POLICY": "hold",
		"NOTIFYD_RESEND_WEBHOOK_SECRET": "whsec_c2lnbmluZyBrZXkgb2YgdGhlIHByb3ZpZGVy",
	})
	p.produce(p.confirmed("b1"))
	p.awaitState("ticket:b1", "SENT") // the server refuses MAIL without STARTTLS

	n.get("/healthz")
	unsigned, err := http.Post("http://"+n.addr+"/webhooks/resend", "application/json", strings.NewReader("{}"))
	require.NoError(t, err)
	require.NoError(t, unsigned.Body.Close())
	_, metrics := n.get("/metrics")
	require.Contains(t, metrics, `notifyd_webhooks_total{result="refused"} 1`, "it reached the check of signatures")

	var tally dlq.Tally
	p.dlq(&tally, "dlq", "sync")
	out, err := p.command("", nil, "unknown", "list", "--limit", "0").CombinedOutput()
	require.Error(t, err, "an empty list would say that no email is unknown: %s", out)
}

func TestAnEmptyTimeIsNoTime(t *testing.T) {
	t.Parallel()
	require.NoError(t, campaignSendCommand(io.Discard).ParseFlags([]string{"--send-after", "", "--expires-at="}))
	require.Error(t, campaignSendCommand(io.Discard).ParseFlags([]string{"--send-after", "tomorrow"}))
}
