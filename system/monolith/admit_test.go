package monolith

import (
	"context"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/send"
)

// patienceRunsOut ends the wait of a refused request for a process with other templates.
func (s *shop) patienceRunsOut(dedupeKey string) {
	s.t.Helper()
	s.awaitRefusal(dedupeKey)
	s.exec(`UPDATE notifications SET unrenderable_since = unrenderable_since - interval '1 hour' WHERE dedupe_key = $1`, dedupeKey)
}

func (s *shop) awaitRefusal(dedupeKey string) {
	s.t.Helper()
	s.eventually(dedupeKey+" is refused", func() bool {
		return one[bool](s, `SELECT unrenderable_since IS NOT NULL OR status = 'DEAD' FROM notifications WHERE dedupe_key = $1`, dedupeKey)
	})
}

func (s *shop) replay(dedupeKey string) {
	s.t.Helper()
	s.operate(func(ctx context.Context, o Operator) {
		report, err := o.Dead().Replay(ctx, dlq.Request{Key: dedupeKey, Actor: "anna", Why: "a test"})
		require.NoError(s.t, err)
		require.Equal(s.t, 1, report.Replayed)
	})
}

func TestAdmissionAppliesTheLimitOfAttempts(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "MAX_ATTEMPTS": "3"}, smtp.On(smtp.StageRcpt, smtp.Reply).Code(451))
	s.send(reset("full"))
	s.awaitAlerts("mail-dead", "request:full", 1)
	require.Len(t, s.mail.Ledger(), 3)
}

func TestAdmissionRefusesWhatAPOSTWould(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "RETRY_DELAYS": "1h"})
	for key, c := range map[string]struct {
		spoil  func(*send.Email)
		reason string
	}{
		"address":  {func(e *send.Email) { e.To = "ann@-example.test" }, "to: "},
		"reply":    {func(e *send.Email) { e.ReplyTo = "no@body@" }, "reply_to"},
		"ticket":   {func(e *send.Email) { e.Template = "ticket-confirmed" }, "is for bookings"},
		"template": {func(e *send.Email) { e.Template = "rest" }, `no template "rest"`},
		"missing":  {func(e *send.Email) { e.Data = nil }, "code"},
		"unknown":  {func(e *send.Email) { e.Data = map[string]int{"code": 1, "coed": 2} }, "coed"},
	} {
		for _, e := range []send.Email{reset(key), reminder(key+"-later", time.Hour)} {
			c.spoil(&e)
			s.send(e)
			s.patienceRunsOut("request:" + e.Key)
			require.Contains(t, s.awaitAlerts("mail-dead", "request:"+e.Key, 1), c.reason)

			s.replay("request:" + e.Key)
			s.patienceRunsOut("request:" + e.Key)
			require.Contains(t, s.awaitAlerts("mail-dead", "request:"+e.Key, 2), c.reason)
		}
	}
	require.True(t, one[bool](s, `SELECT bool_and(status = 'DEAD') FROM notifications`))
	require.Empty(t, s.mail.Ledger())
}

func TestAdmissionLeavesARequestToAProcessWithItsTemplate(t *testing.T) {
	t.Parallel()
	without := startShop(t, map[string]string{"RETRY_DELAYS": "1h"})
	without.send(reset("dies"))
	without.patienceRunsOut("request:dies")
	without.awaitState("request:dies", "DEAD")
	with := newShop(t, map[string]string{"DATABASE_URL": without.db, "TEMPLATES": resetTemplate(t), "INSTANCE": "2"})
	without.send(reset("waits"))
	without.awaitRefusal("request:waits")
	without.exec(`UPDATE notifications SET unrenderable_since = now() + interval '1 hour' WHERE status = 'PENDING'`) // for a busy machine

	without.stop()
	with.run()
	without.awaitState("request:waits", "SENT")
	without.replay("request:dies")
	without.awaitState("request:dies", "SENT")
	require.Len(t, with.mail.Ledger(), 2)
}

func TestAdmissionChecksTheCopyOfARequestThatExpiredUnchecked(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	ticket := reset("bad")
	ticket.Template = "ticket-confirmed"
	s.send(reset("good"), ticket)
	s.exec(`UPDATE notifications SET status = 'EXPIRED'`)
	s.operate(func(ctx context.Context, o Operator) {
		for _, key := range []string{"request:good", "request:bad"} {
			_, err := o.Dead().SendAgain(ctx, dlq.Request{Key: key, Actor: "anna", Why: "a test"})
			require.NoError(t, err)
		}
	})
	s.run().awaitState("request:good:resend:1", "SENT")
	require.Contains(t, s.awaitAlerts("mail-dead", "request:bad:resend:1", 1), "is for bookings")
}

func TestAdmissionPassesARowThatRejectsEveryUpdate(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'damaged'; END $$`)
	s.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.dedupe_key = 'request:bad') EXECUTE FUNCTION reject()`)
	s.send(reminder("bad", time.Hour), reminder("good", time.Hour))
	s.awaitAdmission("request:good")
	s.exec(`DROP TRIGGER reject ON notifications`)
	s.awaitAdmission("request:bad")
}

func (s *shop) awaitAdmission(dedupeKey string) {
	s.t.Helper()
	s.eventually(dedupeKey+" is admitted", func() bool {
		return one[bool](s, `SELECT attempt_limit > 0 FROM notifications WHERE dedupe_key = $1`, dedupeKey)
	})
}

func TestADueEmailIsCheckedByItsFirstAttemptAlone(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.send(reset("ann"))
	s.awaitState("request:ann", "SENT")
	require.Equal(t, 3, one[int](s, `SELECT version FROM notifications`), "stored, claimed and accepted")
}

// The process that has claimed the row dies before it has looked at it.
func TestTheCheckOutlivesACrash(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	ticket := reset("bad")
	ticket.Template = "ticket-confirmed"
	s.send(ticket)
	_, claims, err := s.exchange(t.Context(), nil, one[[]uuid.UUID](s, `SELECT array_agg(id) FROM notifications`))
	require.NoError(t, err)
	require.Len(t, claims, 1)
	s.leasesRunOut()
	s.run()
	s.eventually("it is refused", func() bool {
		return one[bool](s, `SELECT coalesce(last_error LIKE '%is for bookings%', false) FROM notifications`)
	})
	require.Empty(t, s.mail.Ledger())
}

func TestAdmissionLeavesARowThatWasReplacedSinceItsCheck(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.send(reminder("ann", time.Hour))
	checked, err := s.emails.Requests().Unchecked(t.Context(), nil, 10)
	require.NoError(t, err)
	require.Len(t, checked, 1)
	s.commit(s.replaceIn(s.begin(), reminder("ann", 2*time.Hour), send.Replaced))
	admitted, err := s.emails.Requests().Admit(t.Context(), checked)
	require.NoError(t, err)
	require.Empty(t, admitted)
	refused, err := s.emails.Requests().Refuse(t.Context(), []delivery.Unfit{{ID: checked[0].ID, Version: checked[0].Version}})
	require.NoError(t, err)
	require.Empty(t, refused)
}

func TestAProcessWithoutTemplatesSaysWhyARequestWaits(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.send(reset("admitted")) // by a process with templates, which is gone
	s.exec(`UPDATE notifications SET attempt_limit = 5, created_at = now() - interval '1 hour', send_after = now() - interval '1 hour'`)
	s.run()
	s.awaitAlerts("lane-late", "transactional", 1)
	s.awaitRefusal("request:admitted")
	require.Contains(t, one[string](s, `SELECT last_error FROM notifications`), "reset")
}
