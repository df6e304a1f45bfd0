package monolith

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestLargeEmailsTakeTurnsAndDelayNoOthers(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "ATTACHMENT_MEMORY": "1", "WORKERS": "2"},
		smtp.On(smtp.StageDot, smtp.HoldUntilReleased).To("held@*"), smtp.On(smtp.StageStored, smtp.Drop).To("second@*").First(1))
	file := `,"attachments":[{"filename":"scan.pdf","content":"` + strings.Repeat("QUJD", 150_000) + `"}]`
	s.request("held", file, http.StatusCreated)
	s.eventually("it is rendered", func() bool { return one[int](s, `SELECT count(*) FROM notification_mails`) == 1 })
	s.request("second", file, http.StatusCreated)
	s.eventually("the second is postponed", func() bool {
		return one[int](s, `SELECT count(*) FROM notifications WHERE last_error LIKE 'postponed%'`) == 1
	})
	s.request("small", "", http.StatusCreated)
	s.request("urgent", file+`,"urgent":true`, http.StatusCreated)
	s.awaitState("request:small", "SENT")
	s.awaitState("request:urgent", "SENT")
	require.Zero(t, s.mail.Verdict("request:second").Copies)

	s.eventually("the second is sent", func() bool {
		s.mail.ReleaseAll()
		return one[int](s, `SELECT count(*) FROM notifications WHERE status = 'SENT'`) == 4
	})
	require.Equal(t, 2, one[int](s, `SELECT attempts FROM notifications WHERE dedupe_key = 'request:second'`), "only the lost reply costs one")
}
