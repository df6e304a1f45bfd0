package monolith

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/system/watch/outage"
)

// failThreeOrders waits for one failed attempt of each, stops the service, and sets these attempts back by a minute.
func (s *shop) failThreeOrders() {
	s.t.Helper()
	for _, name := range []string{"ann", "bob", "cy"} {
		s.order(name, name)
	}
	s.eventually("three have failed", func() bool { return one[int](s, `SELECT count(DISTINCT notification_id) FROM failed_attempts`) == 3 })
	s.stop()
	s.exec(`UPDATE failed_attempts SET ended_at = ended_at - interval '1 min'`)
}

func TestAnyStageAndAnyWordsMakeAnOutage(t *testing.T) {
	t.Parallel()
	replyAt := func(stage smtp.Stage, code int, text string) []smtp.Builder {
		return []smtp.Builder{smtp.On(stage, smtp.Reply).Code(code).Text(text)}
	}
	for name, c := range map[string]struct {
		smtp      []smtp.Builder
		resend    []resendapi.Builder
		refuses   bool
		deadline  string
		lastReply string // "": it is no outage
	}{
		"refused connections": {refuses: true, lastReply: "connection refused"},
		"451 at MAIL":         {smtp: replyAt(smtp.StageMail, 451, "4.3.0 Heute nicht"), lastReply: "Heute nicht"},
		"452 at RCPT":         {smtp: replyAt(smtp.StageRcpt, 452, "4.2.2 Mailbox full"), lastReply: "Mailbox full"},
		"a timeout at RCPT":   {smtp: []smtp.Builder{smtp.On(smtp.StageRcpt, smtp.HoldUntilReleased)}, deadline: "1s", lastReply: "transient at "},
		"451 after the dot":   {smtp: replyAt(smtp.StageDot, 451, "Temporary service failure"), lastReply: "Temporary service failure"},
		"554 after the dot":   {smtp: replyAt(smtp.StageDot, 554, "5.7.1 Spam message rejected"), lastReply: "Spam"},
		"a lost reply":        {smtp: []smtp.Builder{smtp.On(smtp.StageDot, smtp.Drop)}, lastReply: "ambiguous at dot"},
		"unknown users":       {smtp: replyAt(smtp.StageRcpt, 550, "5.1.1 User unknown")},
		"Resend's 500":        {resend: []resendapi.Builder{resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(500)}, lastReply: "500"},
		"Resend's 503":        {resend: []resendapi.Builder{resendapi.On(resendapi.StageRequest, resendapi.Reply).Code(503)}, lastReply: "503"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			vars := map[string]string{"RETRY_DELAYS": "1h"}
			if c.deadline != "" {
				vars["SEND_DEADLINE"] = c.deadline
			}
			if c.resend != nil {
				vars = overResend(resendapi.NewServer(t, c.resend...), vars)
			}
			s := startShop(t, vars, c.smtp...)
			if c.refuses {
				require.NoError(t, s.mail.Refuse())
			}
			s.failThreeOrders()
			next := newShop(t, map[string]string{"DATABASE_URL": s.db})
			found, err := new(outage.Watch).Current(t.Context(), next.pool)
			require.NoError(t, err)
			require.Equal(t, c.lastReply != "", found != nil)
			if found != nil {
				require.Contains(t, found.LastReply, c.lastReply)
			}
		})
	}
}

func TestAnOutageHasOneAlertAndAHeadlineInEveryProcess(t *testing.T) {
	t.Parallel()
	vars := map[string]string{"RETRY_DELAYS": "1h"}
	s := startShop(t, vars, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).Text("Server configuration problem"))
	s.failThreeOrders()
	vars["DATABASE_URL"] = s.db
	first, second := startShop(t, vars), startShop(t, vars)
	first.eventually("an alert", func() bool { return one[int](s, `SELECT count(*) FROM alerts`) > 0 })
	require.Contains(t, one[string](s, `SELECT details FROM alerts WHERE kind = 'mail-outage'`), "451 4.3.0: Server configuration problem")
	require.Contains(t, first.text("/support/"), "Emails are not being sent")
	require.Contains(t, second.text("/support/"), "Emails are not being sent")
	require.Equal(t, 3, one[int](s, `SELECT count(*) FROM notifications WHERE status = 'FAILED' AND attempts = 1 AND next_attempt_at > now() + '30 min'`),
		"the alert changes no attempt and no delay")

	require.NoError(t, first.mail.Refuse())
	require.NoError(t, second.mail.Refuse())
	for i := range 12 { // more than both breakers allow
		first.order(fmt.Sprint("o", i), "di")
	}
	first.eventually("a lane is paused", func() bool { return first.worker.PauseReason()+second.worker.PauseReason() != "" })
	first.stop() // its workers finish, with their alerts
	second.stop()
	require.Equal(t, []string{"mail-outage"}, one[[]string](s, `SELECT array_agg(kind) FROM alerts`))
}
