package main

import (
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestSTARTTLSWithAPrivateAuthority(t *testing.T) {
	t.Parallel()
	server, _, err := smtp.SelfSigned()
	require.NoError(t, err)
	authority := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificates[0].Certificate[0]}), 0o600))
	p := newPlace(t, smtp.Options{TLS: server, RequireTLS: true})
	p.start(map[string]string{"NOTIFYD_SMTP_TLS": "starttls", "SSL_CERT_FILE": authority})
	p.produce(p.confirmed("b1"))
	p.awaitState("ticket:b1", "SENT") // the server refuses MAIL without STARTTLS

	out, err := p.command("", nil, "unknown", "list", "--limit", "0").CombinedOutput()
	require.Error(t, err, "an empty list would say that no email is unknown: %s", out)
}
