package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPreviewNeedsNoSetting(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.txt"), []byte(`{{define "subject"}}Reset{{end}}{{define "body"}}Code {{.code}}{{end}}`), 0o644))
	out, err := run(t, "preview", "reset", "--templates", dir, "--data", `{"code":1.10}`)
	require.NoError(t, err)
	require.Equal(t, "Subject: Reset\n\nCode 1.10\n", out)
	_, err = run(t, "preview", "reset", "--templates", dir)
	require.ErrorContains(t, err, `"code" is missing`)
	out, err = run(t, "preview", "ticket-confirmed", "--locale", "vi", "--format", "html", "--data", `{"name":"<An>"}`)
	require.NoError(t, err)
	require.Contains(t, out, "Xin chào &lt;An&gt;")
}

func TestPreviewRefusesAnEncodedLink(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.txt"), []byte(`{{define "subject"}}Reset{{end}}{{define "body"}}Text{{end}}`), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.html"), []byte("\n"+`<a href="%7B%7B.link%7D%7D">Go</a>`), 0o644))
	for _, args := range [][]string{{"preview", "--templates", dir}, {"preview", "reset", "--templates", dir}} {
		_, err := run(t, args...)
		require.ErrorContains(t, err, filepath.Join(dir, "reset.en.html")+":2: ")
	}
}

func TestPreviewUsesTheFallbackLocale(t *testing.T) {
	dir := t.TempDir()
	const ticket = `{{define "subject"}}Ihre Bestellung{{end}}{{define "body"}}Danke.{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ticket-confirmed.de.txt"), []byte(ticket), 0o644))
	_, err := run(t, "preview", "ticket-confirmed", "--templates", dir)
	require.ErrorContains(t, err, "FALLBACK_LOCALE")
	t.Setenv("NOTIFYD_FALLBACK_LOCALE", "de")
	out, err := run(t, "preview", "ticket-confirmed", "--templates", dir)
	require.NoError(t, err)
	require.Contains(t, out, "Ihre Bestellung")
}

func TestPreviewOfAnSMS(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "code.en.sms"), []byte("Code {{.code}}\n"), 0o644))
	out, err := run(t, "preview", "--templates", dir)
	require.NoError(t, err)
	require.Contains(t, out, "code (SMS)\n  locales: en\n  fields:  code\n")
	out, err = run(t, "preview", "code", "--templates", dir, "--data", `{"code":"007"}`)
	require.NoError(t, err)
	require.Contains(t, out, "Code 007\n")
	out, err = run(t, "preview", "ticket-confirmed", "--channel", "sms", "--data", `{"id":"b7","seats":["A1"]}`)
	require.NoError(t, err)
	require.Contains(t, out, "Your booking b7 is confirmed.\nSeats: A1\n")
}

func TestConfigCommandRefusesWhatTheServiceWould(t *testing.T) {
	for name, value := range map[string]string{
		"DATABASE_URL": "postgres://db.example.test/mail", "AMQP_URLS": "amqp://q.example.test", "KAFKA_BROKERS": "k.example.test:9092",
		"SMTP_ADDR": "smtp.example.test:25", "SMTP_TLS": "starttls", "WEBHOOK_ADDR": ":8082", "MAIL_FROM": "My Shop <hello@myshop.test>",
	} {
		t.Setenv("NOTIFYD_"+name, value)
	}
	_, err := run(t, "config")
	require.NoError(t, err)
	for name, value := range map[string]string{
		"MAIL_FROM": "a@exämple.test", "TEMPLATES": t.TempDir(), "SMTP_ADDR": "smtp.example.test", "UNSUBSCRIBE_URL": "https://me@example.test/out",
		"RESEND_WEBHOOK_SECRET": "not whsec",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("NOTIFYD_"+name, value)
			_, err := run(t, "config")
			require.Error(t, err)
		})
	}
}
