package monolith

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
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

// ordinaryFields are for the template of [imageTemplate].
const ordinaryFields = `,"name":"Zoë Zeller","reply_to":"Help <help@shop.test>","attachments":[{"filename":"qr.png","content":"UE5H","content_id":"qr"}]`

func imageTemplate(t *testing.T) string {
	dir := resetTemplate(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "reset.en.html"), []byte(`<img src="cid:qr">`), 0o600))
	return dir
}

func TestNameReplyToAndImageArriveAndAreErased(t *testing.T) {
	t.Parallel()
	api := resendapi.NewServer(t)
	for _, vars := range []map[string]string{{}, overResend(api, map[string]string{})} {
		server, overAPI := api.Fake, len(vars) > 0
		vars["TEMPLATES"] = imageTemplate(t)
		s := startShop(t, vars)
		read := api.Mail
		if !overAPI {
			server, read = s.mail.Fake, s.mail.Mail
		}
		s.request("zoe", "", http.StatusBadRequest)
		s.request("zoe", ordinaryFields, http.StatusCreated)
		s.request("zoe", ordinaryFields, http.StatusOK)
		s.awaitState("request:zoe", "SENT")
		s.operate(func(ctx context.Context, o Operator) {
			_, err := o.Dead().SendAgain(ctx, dlq.Request{Key: "request:zoe", Actor: "anna", Why: "a test"})
			require.NoError(t, err)
		})
		s.awaitState("request:zoe:resend:1", "SENT")

		require.Len(t, server.Ledger(), 2)
		for _, row := range server.Ledger() {
			raw, _ := read(row.ID)
			email := decode.Email(raw)
			require.Equal(t, "zoe@example.test", row.Recipient)
			require.Equal(t, "Zoë Zeller <zoe@example.test>", decode.Header(email.Header.Get("To")))
			require.Equal(t, "Help <help@shop.test>", email.Header.Get("Reply-To"))
			require.Contains(t, strings.ToLower(string(raw)), "content-id: <qr>")
		}

		person, err := retention.NewPerson([]string{"zoe@example.test"})
		require.NoError(t, err)
		s.operate(func(ctx context.Context, o Operator) {
			_, err := o.Erase(ctx, person, false)
			require.NoError(t, err)
		})
		require.Zero(t, one[int](s, `SELECT (SELECT count(*) FROM notifications n WHERE n::text ~ 'Zeller|help@')
			+ (SELECT count(*) FROM notification_attachments) + (SELECT count(*) FROM notification_mails)`))
	}
}
