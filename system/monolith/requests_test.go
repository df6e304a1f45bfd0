package monolith

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func resetTemplate(t *testing.T) string {
	dir := t.TempDir()
	text := `{{define "subject"}}Reset{{end}}{{define "body"}}Code {{.code}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.txt"), []byte(text), 0o600))
	return dir
}

// request asks for a reset, with more fields of JSON.
func (s *shop) request(key, more string, want int) {
	s.t.Helper()
	status, answer := s.call("POST", "/notifications", fmt.Sprintf(`{"key":%q,"to":"%[1]s@example.test","template":"reset","data":{"code":"42"}%s}`, key, more))
	require.Equal(s.t, want, status, answer)
}

func TestRequestsAreSentWithTheOrders(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "POLL": "1h"}, smtp.On(smtp.StageStored, smtp.Drop).To("lost@*").First(1))
	const file = `,"attachments":[{"filename":"invoice.pdf","content":"JVBERi0="}]`
	s.request("pdf", file, http.StatusCreated)
	s.awaitState("request:pdf", "SENT")
	s.request("pdf", file, http.StatusOK)
	s.request("pdf", "", http.StatusConflict)
	s.request("text", `,"channel":"SMS"`, http.StatusBadRequest)
	require.Equal(t, 1, s.mail.Verdict("request:pdf").Copies)
	sent, _ := s.mail.Mail(s.mail.Ledger()[0].ID)
	require.Contains(t, string(sent), "invoice.pdf")

	s.request("lost", `,"urgent":true`, http.StatusCreated)
	s.awaitState("request:lost", "FAILED") // it has the policy of the orders

	s.order("o1", "ann")
	s.request("reminder", `,"booking_id":"o1","send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
	s.cancel("o1")
	_, answer := s.call("GET", "/notifications/reminder", "")
	require.Equal(t, "CANCELLED", answer["status"])
}

func TestUrgentRequestGoesFirst(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "WORKERS": "1", "POLL": "1h"})
	s.claiming.Lock() // no worker can claim
	s.request("invoice", "", http.StatusCreated)
	s.order("o1", "ann")
	s.request("code", `,"urgent":true`, http.StatusCreated)
	s.claiming.Unlock()
	s.awaitState("request:invoice", "SENT")
	order := one[[]string](s, `SELECT array_agg(dedupe_key ORDER BY first_claimed_at) FROM notifications`)
	require.Equal(t, "request:code ticket:o1 request:invoice", strings.Join(order, " "))
}
