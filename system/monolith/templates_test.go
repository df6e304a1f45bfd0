package monolith

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOwnTicketFromANamedSender(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := `{{define "subject"}}See you at the {{.Event}}{{end}}{{define "body"}}Order {{.BookingID}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ticket-confirmed.en.txt"), []byte(file), 0o644))
	s := startShop(t, map[string]string{"TEMPLATES": dir, "MAIL_FROM": "My Shop <hello@myshop.test>"})
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	s.eventually("the mail server has written its ledger", func() bool { return s.copies("o1") == 1 })
	got := s.mail.Ledger()[0]
	require.Equal(t, "hello@myshop.test", got.Sender)
	require.Equal(t, "See you at the Final", got.Subject)
}

func TestTicketWithAFlawIsSentWithAWarning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := `{{define "subject"}}Danke{{end}}{{define "body"}}{{if .Name}}Wir kennen uns.{{end}} {{.BookingID}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ticket-confirmed.de.txt"), []byte(file), 0o644))
	s := startShop(t, map[string]string{"TEMPLATES": dir, "FALLBACK_LOCALE": "de"})
	s.call("POST", "/orders", `{"id":"o1","recipient":"ann@example.test","name":"None","locale":"vi"}`)
	s.awaitEmail("o1", "sent")
	require.Regexp(t, `"WARN".*"ticket:o1".*\.Name.*neither true nor false`, s.log.String())
}
