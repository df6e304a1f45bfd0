package monolith

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/dispatch/failover"
)

// withBackup starts a shop whose retries come only when the test lets them.
func withBackup(t *testing.T, policy string, rules ...smtp.Builder) (*shop, *smtp.Server) {
	t.Helper()
	backup := smtp.New(t)
	return startShop(t, map[string]string{"BACKUP_SMTP_ADDR": backup.Addr(), "POLICY": policy, "RETRY_DELAYS": "1h"}, rules...), backup
}

func (s *shop) text(path string) string {
	s.t.Helper()
	resp, err := http.Get(s.url + path)
	require.NoError(s.t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	return string(body)
}

func (s *shop) awaitRow(condition string) {
	s.t.Helper()
	s.eventually(condition, func() bool { return one[bool](s, `SELECT EXISTS (SELECT FROM notifications WHERE `+condition+`)`) })
}

func TestFailsOverAtOnceAndReturns(t *testing.T) {
	t.Parallel()
	s, backup := withBackup(t, "at-most-once")
	require.NoError(t, s.mail.Refuse())
	s.order("o1", "ann")
	s.awaitRow(`status = 'SENT' AND provider = 'backup' AND attempts = 1`)
	require.EqualValues(t, 1, backup.Totals().Stored)
	s.eventually("an alert", func() bool { return one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'provider-failover'`) == 1 })
	require.Contains(t, s.text("/support/"), "The backup provider is in use")
	require.NotContains(t, s.text("/support/"), "The […] provider")
	require.Contains(t, s.text("/metrics"), `notifyd_provider_in_use{provider="backup"} 1`)
	report, err := Operator{s.Service}.Trace(t.Context(), "o1")
	require.NoError(t, err)
	require.Equal(t, "backup", report.Mails[0].Via)

	require.NoError(t, s.mail.Listen())
	s.eventually("the primary is back", func() bool { return s.accounts.Router.Status() == "" })
	s.order("o2", "bob")
	s.awaitEmail("o2", "sent")
	require.Equal(t, []int{0, 1}, []int{s.copies("o1"), s.copies("o2")})
}

func TestWhichFailuresChangeTheProvider(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rule   smtp.Builder
		status string // SENT: through the backup
	}{
		"sender rejected":       {smtp.On(smtp.StageMail, smtp.Reply).Code(530), "SENT"},
		"closes at RCPT":        {smtp.On(smtp.StageRcpt, smtp.Drop), "SENT"},
		"error of the system":   {smtp.On(smtp.StageDot, smtp.Reply).Code(451).Text("4.3.0 queue file write error"), "SENT"},
		"unknown recipient":     {smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).Text("5.1.1 no such user"), "DEAD"},
		"mailbox full, for now": {smtp.On(smtp.StageRcpt, smtp.Reply).Code(452).Text("4.2.2 mailbox full"), "SENT"},
		"lost reply":            {smtp.On(smtp.StageStored, smtp.Drop), "UNKNOWN"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, backup := withBackup(t, "at-most-once", c.rule)
			s.order("o1", "ann")
			s.awaitRow(`status IN ('SENT', 'DEAD', 'UNKNOWN') OR next_attempt_at > now() + '30 min'`)
			require.Equal(t, c.status, one[string](s, `SELECT status FROM notifications`))
			require.Equal(t, c.status == "SENT", backup.Totals().Stored == 1)
		})
	}
}

func TestAnEmailWithALostReplyWaitsForItsProvider(t *testing.T) {
	t.Parallel()
	s, backup := withBackup(t, "idempotent", smtp.On(smtp.StageStored, smtp.Drop).Times(1))
	require.NoError(t, failover.Store{DB: s.pool}.Choose(t.Context(), failover.Choice{Provider: "primary", Actor: "ann", Reason: "a test"}))
	s.order("o1", "ann")
	s.awaitRow(`status = 'FAILED' AND unsettled = 1`)
	require.NoError(t, s.mail.Refuse())
	require.NoError(t, failover.Store{DB: s.pool}.Choose(t.Context(), failover.Choice{Provider: "backup", Actor: "ann", Reason: "a test"}))
	s.eventually("the backup is forced", func() bool { return s.accounts.Router.Order()[0] == failover.Backup })
	s.exec(`UPDATE notifications SET next_attempt_at = now()`)
	s.awaitRow(`status = 'FAILED' AND last_error LIKE '%connection refused%' AND attempts = 1`)

	require.NoError(t, s.mail.Listen())
	s.eventually("the primary is reachable", func() bool { return s.accounts.Router.Reachable(failover.Primary) })
	s.exec(`UPDATE notifications SET next_attempt_at = now()`)
	s.awaitRow(`status = 'SENT' AND provider = ''`)
	require.Zero(t, backup.Totals().Stored)
	s.order("o2", "bob")
	s.awaitRow(`status = 'SENT' AND provider = 'backup'`)
}

func TestAnEmailWhoseProviderWasRemovedBecomesUnknown(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"POLICY": "idempotent", "RECONCILER_INTERVAL": "0"})
	s.placeMany(1)
	s.exec(`UPDATE notifications SET status = 'FAILED', next_attempt_at = now(), attempts = 1, token = 1, unsettled = 1, provider = 'backup', provider_token = 1`)
	s.run().awaitRow(`status = 'UNKNOWN'`)
	require.Zero(t, s.mail.Totals().Stored)
}
