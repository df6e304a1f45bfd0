package monolith

import (
	"context"
	"log/slog"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/outcome/reconciler"
)

// operate runs do as a command does: beside the service, with connections of its own.
func (s *shop) operate(do func(context.Context, Operator)) {
	s.t.Helper()
	require.NoError(s.t, Operate(s.t.Context(), s.cfg, slog.New(slog.DiscardHandler), func(ctx context.Context, o Operator) error {
		do(ctx, o)
		return nil
	}))
}

func (s *shop) awaitState(key, want string) {
	s.t.Helper()
	s.eventually(key+" is "+want, func() bool {
		return one[string](s, `SELECT status FROM notifications WHERE dedupe_key = $1`, key) == want
	})
}

func TestDeadEmailsAreReplayed(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"POLL": "1h"}, smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).First(1))
	for _, id := range []string{"wanted", "cancelled", "discarded"} {
		s.awaitListening()
		s.order(id, id)
		s.awaitEmail(id, "failed")
	}
	require.Equal(t, "cancelled", s.cancel("cancelled"))
	s.operate(func(ctx context.Context, o Operator) {
		_, err := o.Dead().Discard(ctx, dlq.Request{Key: key("discarded"), Actor: "anna", Why: "a test"})
		require.NoError(t, err)
		dead, err := o.Dead().List(ctx, dlq.Request{})
		require.NoError(t, err)
		require.Len(t, dead, 1)
		for _, want := range []int{1, 0} {
			report, err := o.Dead().Replay(ctx, dlq.Request{All: true, Actor: "anna"})
			require.NoError(t, err)
			require.Equal(t, want, report.Replayed)
		}
		s.awaitEmail("wanted", "sent") // only the command's notification can wake a worker
		story, err := o.Trace(ctx, "wanted")
		require.NoError(t, err)
		require.Equal(t, "anna", story.Mails[0].Audit[0].Actor)
	})
	require.Equal(t, []int{1, 0, 0}, []int{s.copies("wanted"), s.copies("cancelled"), s.copies("discarded")})
}

// CASE-4
func TestUndecidableEmailIsSentAgainWithANote(t *testing.T) {
	t.Parallel()
	api := resendapi.NewServer(t, resendapi.On(resendapi.StageStored, resendapi.Drop).To("ann@*").First(1))
	s := startShop(t, overResend(api, map[string]string{"POLICY": "at-most-once", "RESEND_LIST": "off", "RECONCILER_INTERVAL": "20ms"}))
	s.call("POST", "/orders", `{"id":"o1","recipient":"ann@example.test","locale":"vi"}`)
	s.awaitState(key("o1"), "UNKNOWN")
	s.operate(func(ctx context.Context, o Operator) {
		tally, err := o.Reconcile(ctx, key("o1"))
		require.NoError(t, err)
		require.Equal(t, reconciler.Tally{reconciler.Open: 1}, tally)
		asked := dlq.Request{Key: key("o1"), Note: true, Actor: "anna", Why: "nobody knows"}
		second, err := o.Dead().SendAgain(ctx, asked)
		require.NoError(t, err)
		s.eventually("the second email is stored", func() bool { return api.Verdict(second.DedupeKey).Copies == 1 })
		text := one[string](s, `SELECT convert_from(mail, 'UTF8')::json->>'text' FROM notification_mails WHERE notification_id = $1`, second.ID)
		require.Regexp(t, `^Chúng tôi gửi lại`, text)
		_, err = o.Dead().Found(ctx, asked)
		require.NoError(t, err)
		s.awaitEmail("o1", "sent")

		s.cancel("o1")
		_, err = o.Dead().SendAgain(ctx, asked)
		require.ErrorAs(t, err, new(*delivery.SendAgainRefused))
	})
}

func overResend(api *resendapi.Server, more map[string]string) map[string]string {
	vars := map[string]string{"TRANSPORT": "resend", "RESEND_URL": api.URL, "RESEND_API_KEY": "re_1", "SMTP_ADDR": ""}
	maps.Copy(vars, more)
	return vars
}

func TestLostReplyOfResendCausesNoDuplicate(t *testing.T) {
	t.Parallel()
	for name, vars := range map[string]map[string]string{
		"the next attempt has the same key": nil,
		"the reconciler asks under the key": {"MAX_ATTEMPTS": "1", "RESEND_LIST": "off", "RECONCILER_INTERVAL": "20ms"},
		"the reconciler reads the list":     {"POLICY": "at-most-once", "RECONCILER_INTERVAL": "20ms"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			api := resendapi.NewServer(t, resendapi.On(resendapi.StageStored, resendapi.Drop).First(1))
			s := startShop(t, overResend(api, vars))
			s.order("o1", "ann")
			s.awaitEmail("o1", "sent")
			require.Equal(t, 1, api.Verdict(key("o1")).Copies)
			require.Equal(t, 1, api.Rules()[0].Injected)
		})
	}
}

func TestCommandFindsAnUnknownEmailInTheListOfResend(t *testing.T) {
	t.Parallel()
	api := resendapi.NewServer(t, resendapi.On(resendapi.StageStored, resendapi.Drop).First(1))
	s := startShop(t, overResend(api, map[string]string{"POLICY": "at-most-once", "RECONCILER_INTERVAL": "0"}))
	s.order("o1", "ann")
	open := `SELECT count(*) FROM alerts WHERE kind = 'mail-unknown' AND resolved_at IS NULL`
	s.eventually("the alert is raised", func() bool { return one[int](s, open) == 1 })
	s.operate(func(ctx context.Context, o Operator) {
		rows, err := o.List(ctx, 10)
		require.NoError(t, err)
		require.Len(t, rows, 1)
		tally, err := o.Reconcile(ctx, "")
		require.NoError(t, err)
		require.Equal(t, reconciler.Tally{reconciler.Found: 1}, tally)
	})
	s.awaitEmail("o1", "sent")
	require.Zero(t, one[int](s, open))
}

func TestCommandsNeedTheTablesOfThisRelease(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.exec(`DROP TABLE dlq_audit, provider_reports, goose_notify`) // as an earlier release left it
	require.ErrorIs(t, Operate(t.Context(), s.cfg, slog.New(slog.DiscardHandler), nil), errNoTables)
	s.run().awaitEmail("o1", "sent")
	s.operate(func(ctx context.Context, o Operator) {
		story, err := o.Trace(ctx, key("o1"))
		require.NoError(t, err)
		require.Equal(t, "SENT", story.Mails[0].Status)
	})
}

func TestSettingsOfResendAreChecked(t *testing.T) {
	t.Parallel()
	load := func(name, value string) (Config, error) {
		vars := map[string]string{Prefix + "DATABASE_URL": "postgres://x", Prefix + "TRANSPORT": "resend", Prefix + "RESEND_API_KEY": "re_1"}
		vars[Prefix+"MAIL_FROM"] = "orders@example.test"
		vars[Prefix+name] = value
		return Load(vars)
	}
	cfg, err := load("RESEND_LIST", "off")
	require.NoError(t, err)
	require.Equal(t, delivery.Idempotent, cfg.Policy)
	for name, value := range map[string]string{
		"TRANSPORT": "pigeon", "RESEND_API_KEY": "", "RESEND_URL": "http://api.example.test", "RESEND_LIST": "yes",
		"POLICY": "at-least-once", "KEY_LIFETIME": "24h", "PROVIDER_LOG_URL": "log.example.test",
	} {
		_, err := load(name, value)
		require.ErrorContains(t, err, Prefix+name)
	}
}

func TestSettingsOfSMTPAreChecked(t *testing.T) {
	t.Parallel()
	vars := map[string]string{
		Prefix + "DATABASE_URL": "postgres://x", Prefix + "SMTP_ADDR": "mail.example.test:25", Prefix + "SMTP_USER": "shop", Prefix + "SMTP_PASSWORD": "in the clear",
		Prefix + "SMTP_TLS": "off", Prefix + "MAIL_FROM": "orders@example.test",
	}
	_, err := Load(vars)
	require.ErrorContains(t, err, "TLS")
	vars[Prefix+"SMTP_TLS"] = "starttls"
	_, err = Load(vars)
	require.NoError(t, err)
}
