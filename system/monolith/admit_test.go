package monolith

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/send"
	"mailproof/system/sending/dlq"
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
		return one[bool](s, `SELECT unrenderable_since IS NOT NULL FROM notifications WHERE dedupe_key = $1`, dedupeKey)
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
	s := startSending(t)
	for key, c := range map[string]struct {
		spoil  func(*send.Email)
		reason string
	}{
		"address":  {func(e *send.Email) { e.To = "ann" }, "to: "},
		"reply":    {func(e *send.Email) { e.ReplyTo = "nobody" }, "reply_to"},
		"ticket":   {func(e *send.Email) { e.Template = "ticket-confirmed" }, "is for bookings"},
		"template": {func(e *send.Email) { e.Template = "rest" }, `no template "rest"`},
		"missing":  {func(e *send.Email) { e.Data = nil }, "code"},
		"unknown":  {func(e *send.Email) { e.Data = map[string]int{"code": 1, "coed": 2} }, "coed"},
	} {
		e := reset(key)
		c.spoil(&e)
		s.send(e)
		s.patienceRunsOut("request:" + key)
		require.Contains(t, s.awaitAlerts("mail-dead", "request:"+key, 1), c.reason)

		s.replay("request:" + key)
		s.patienceRunsOut("request:" + key)
		require.Contains(t, s.awaitAlerts("mail-dead", "request:"+key, 2), c.reason)
	}
	require.True(t, one[bool](s, `SELECT bool_and(status = 'DEAD' AND token = 0) FROM notifications`), "none was claimed")
}

func TestAdmissionLeavesARequestToAProcessWithItsTemplate(t *testing.T) {
	t.Parallel()
	without := startShop(t, nil)
	without.send(reset("dies"))
	without.patienceRunsOut("request:dies")
	without.awaitState("request:dies", "DEAD")
	with := newShop(t, map[string]string{"DATABASE_URL": without.db, "TEMPLATES": resetTemplate(t), "INSTANCE": "2"})
	without.send(reset("waits"))
	without.awaitRefusal("request:waits")
	without.exec(`UPDATE notifications SET unrenderable_since = now() + interval '1 hour' WHERE status = 'PENDING'`) // for a busy machine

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
	s := startSending(t)
	s.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'damaged'; END $$`)
	s.exec(`CREATE TRIGGER reject BEFORE UPDATE ON notifications FOR EACH ROW WHEN (NEW.dedupe_key = 'request:bad') EXECUTE FUNCTION reject()`)
	s.send(reset("bad"), reset("good"))
	s.awaitState("request:good", "SENT")
	s.exec(`DROP TRIGGER reject ON notifications`)
	s.awaitState("request:bad", "SENT")
}

func TestRowThatNoProcessCanClaimRaisesAnAlert(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.exec(`UPDATE notifications SET attempt_limit = 0`)
	s.send(reset("admitted")) // by a process with templates, which is gone
	s.exec(`UPDATE notifications SET attempt_limit = 5, created_at = now() - interval '1 hour', send_after = now() - interval '1 hour'
		WHERE dedupe_key = 'request:admitted'`)
	s.run()
	require.Contains(t, s.awaitAlerts("mail-dead", key("o1"), 1), "attempt limit of 0")
	s.replay(key("o1"))
	s.awaitEmail("o1", "sent")
	s.awaitAlerts("lane-late", "transactional", 1)
}
