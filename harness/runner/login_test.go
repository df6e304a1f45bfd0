package runner

import (
	"crypto/tls"
	"crypto/x509"
	netsmtp "net/smtp"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/targets"
)

func TestTheSystemGetsTheOnlyAccountOfTheMailServer(t *testing.T) {
	var options smtp.Options
	system := targets.PipelineConfig{LogDir: t.TempDir(), Env: map[string]string{}}
	require.NoError(t, requireLogin(&options, &system))
	server, err := smtp.Start(options)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	trusted, err := os.ReadFile(system.Env["SSL_CERT_FILE"])
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(trusted))

	logIn := func(user, password string) error {
		c, err := netsmtp.Dial(server.Addr())
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		require.NoError(t, c.StartTLS(&tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}))
		return c.Auth(netsmtp.PlainAuth("", user, password, "127.0.0.1"))
	}
	for _, service := range []string{"NOTIFYD_", "MONOLITHD_"} {
		require.Equal(t, "starttls", system.Env[service+"SMTP_TLS"])
		require.NoError(t, logIn(system.Env[service+"SMTP_USER"], system.Env[service+"SMTP_PASSWORD"]))
		require.ErrorContains(t, logIn(system.Env[service+"SMTP_USER"], "wrong"), "535")
	}
}
