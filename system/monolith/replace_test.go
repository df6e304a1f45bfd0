package monolith

import (
	"context"
	"net/http"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/retention"
	"mailproof/system/send"
)

// reminder is the same email for the same delay during a run of the tests.
func reminder(key string, in time.Duration) send.Email {
	e := reset(key)
	e.SendAfter = testsBegan.Add(in)
	return e
}

var testsBegan = time.Now()

func (s *shop) replaceIn(tx pgx.Tx, e send.Email, want send.Outcome) pgx.Tx {
	s.t.Helper()
	got, err := send.Replace(s.t.Context(), tx, e)
	require.NoError(s.t, err)
	require.Equal(s.t, want, got, e.Key)
	return tx
}

func TestAReminderMovesAndMovesBack(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	first := reminder("ann", time.Hour)
	first.Attachments = []send.Attachment{{Filename: "old.pdf", Content: []byte("a")}, {Filename: "older.pdf", Content: []byte("b")}}
	s.commit(s.replaceIn(s.begin(), first, send.Requested))
	s.awaitAdmission("request:ann")
	s.commit(s.replaceIn(s.begin(), reminder("ann", 2*time.Hour), send.Replaced))
	tx := s.begin()
	require.ErrorIs(t, send.Request(t.Context(), tx, first), send.ErrConflict)
	s.replaceIn(tx, first, send.Replaced)
	s.replaceIn(tx, first, send.Unchanged)
	require.NoError(t, send.Request(t.Context(), tx, first))
	s.commit(tx)
	require.Empty(t, s.mail.Ledger())

	now := reset("ann")
	now.To = "anna@example.test"
	now.Data = map[string]string{"code": "77"}
	now.Attachments = []send.Attachment{{Filename: "new.pdf", Content: []byte("c")}}
	s.commit(s.replaceIn(s.begin(), now, send.Replaced))
	s.awaitState("request:ann", "SENT")
	s.commit(s.replaceIn(s.replaceIn(s.begin(), first, send.TooLate), now, send.Unchanged))
	require.Len(t, s.mail.Ledger(), 1)
	sent, _ := s.mail.Mail(s.mail.Ledger()[0].ID)
	for _, part := range []string{"anna@example.test", "Code 77", "new.pdf"} {
		require.Contains(t, string(sent), part)
	}
	require.NotContains(t, string(sent), "old")
}

func TestAReplacedEmailIsCheckedAgain(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	s.request("ann", `,"send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
	spoilt := reset("ann")
	spoilt.To = "ann"
	tx := s.begin()
	_, err := send.Replace(t.Context(), tx, spoilt)
	require.ErrorIs(t, err, send.ErrInvalid)
	spoilt = reset("ann")
	spoilt.Template = "ticket-confirmed"
	s.commit(s.replaceIn(tx, spoilt, send.Replaced))
	require.Contains(t, s.awaitAlerts("mail-dead", "request:ann", 1), "is for bookings")
}

func TestAReplacementChangesOnlyAnEmailThatWaitsForItsFirstAttempt(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	want := map[string]send.Outcome{
		"cancelled": send.Cancelled, "early": send.Cancelled, "held": send.Held, "erased": send.Erased, "claimed": send.TooLate,
		"tried": send.TooLate, "expired": send.TooLate, "deleted": send.TooLate, "deleted-cancelled": send.Cancelled,
	}
	s.commit(s.cancelIn(s.begin(), "early", send.Cancelled))
	for key := range want {
		s.send(reset(key))
	}
	s.commit(s.cancelIn(s.cancelIn(s.begin(), "cancelled", send.Cancelled), "deleted-cancelled", send.Cancelled))
	s.exec(`INSERT INTO cancellation_holds VALUES ('request:held', '', 2147483647, false);
		UPDATE notifications SET status = 'SENDING', token = 1, unsettled = 1, locked_until = now() WHERE dedupe_key = 'request:claimed';
		UPDATE notifications SET token = 1 WHERE dedupe_key = 'request:tried';
		UPDATE notifications SET status = 'EXPIRED' WHERE dedupe_key IN ('request:expired', 'request:deleted');
		DELETE FROM notifications WHERE dedupe_key LIKE 'request:deleted%'`)
	person, err := retention.NewPerson([]string{"erased@example.test"})
	require.NoError(t, err)
	s.operate(func(ctx context.Context, o Operator) {
		_, err := o.Erase(ctx, person, false)
		require.NoError(t, err)
	})
	const everything = `SELECT (SELECT string_agg(n::text, '' ORDER BY id) FROM notifications n)
		|| (SELECT string_agg(r::text, '' ORDER BY dedupe_key) FROM notification_requests r)`
	before := one[string](s, everything)
	tx := s.begin()
	for key, outcome := range want {
		s.replaceIn(tx, reminder(key, time.Hour), outcome)
	}
	s.commit(tx)
	require.Equal(t, before, one[string](s, everything))
}

// The call waits for a claim that then commits. The worker must be able to record its attempt.
func TestACallThatLosesToAClaimKeepsNoLockOnTheRow(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*shop, pgx.Tx) (send.Outcome, error){
		"too-late": func(s *shop, tx pgx.Tx) (send.Outcome, error) {
			return send.Replace(s.t.Context(), tx, reminder("ann", time.Hour))
		},
		"undecided": func(s *shop, tx pgx.Tx) (send.Outcome, error) { return send.Cancel(s.t.Context(), tx, "ann") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, nil)
			s.send(reset("ann"))
			claiming, tx := s.begin(), s.begin()
			claims, err := s.emails.On(claiming).Attempts().ClaimEach(t.Context(), one[[]uuid.UUID](s, `SELECT array_agg(id) FROM notifications`), uuid.New())
			require.NoError(t, err)
			require.Len(t, claims, 1)
			var outcome send.Outcome
			require.NoError(t, s.whileLocked(tx, func() (err error) {
				outcome, err = call(s, tx)
				return err
			}, func() error { return claiming.Commit(t.Context()) }))
			require.EqualValues(t, name, outcome)
			s.exec(`SELECT FROM notifications FOR UPDATE NOWAIT`)
		})
	}
}

func TestAReferenceCancelsItsUnsentEmails(t *testing.T) {
	t.Parallel()
	s := startSending(t)
	of := func(reference string, e send.Email) send.Email {
		e.Reference = reference
		return e
	}
	s.send(of("order 1", reset("sent")), of("order 1", reset("unknown")), of("order 1", reminder("waits", time.Hour)), of("order 2", reminder("other", time.Hour)))
	s.send(of("order 1", reminder("moved", time.Hour)))
	s.commit(s.replaceIn(s.begin(), of("order 2", reminder("moved", time.Hour)), send.Replaced))
	s.request("posted", `,"reference":"order 1","send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
	s.awaitState("request:sent", "SENT")
	s.awaitState("request:unknown", "SENT")
	s.exec(`UPDATE notifications SET status = 'UNKNOWN', sent_at = NULL WHERE dedupe_key = 'request:unknown'`)

	tx := s.begin()
	_, err := send.CancelReference(t.Context(), tx, "")
	require.ErrorIs(t, err, send.ErrInvalid)
	outcomes, err := send.CancelReference(t.Context(), tx, "order 3")
	require.NoError(t, err)
	require.Empty(t, outcomes)
	outcomes, err = send.CancelReference(t.Context(), tx, "order 1")
	require.NoError(t, err)
	require.Equal(t, map[string]send.Outcome{"sent": send.TooLate, "unknown": send.Undecided, "waits": send.Cancelled, "posted": send.Cancelled}, outcomes)
	require.NoError(t, send.Request(t.Context(), tx, of("order 1", reset("refund"))))
	s.commit(tx)
	s.awaitState("request:refund", "SENT")
	require.Equal(t, "request:posted request:waits", one[string](s, `SELECT string_agg(dedupe_key, ' ' ORDER BY dedupe_key) FROM notifications WHERE status = 'CANCELLED'`))
	require.Equal(t, "request:unknown", one[string](s, `SELECT dedupe_key FROM notifications
		WHERE status = 'UNKNOWN' AND cancellation_of(booking_id, generation, dedupe_key) <> 'none'`))
}
