package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
	"mailproof/internal/plural"
)

func allExperiments() []experiment {
	return []experiment{
		{
			name: "lab-s0", breaks: []evidence.Server{evidence.MailServer},
			what: "the mail server stores the email and the 250 is lost; the system sends it again",
			want: "2 attempts, 1 Message-ID, SENT", run: runLostReply,
		},
		{
			name: "lab-lock", what: "two relays; the one that holds the lock is killed",
			want: "t, f; t after the first is gone", run: runRelayLock,
		},
		{
			name: "lab-batch", what: "five outbox rows, the broker refuses the third; then it can be published",
			want: "1 published, 2 published, 3 failed, 4 waits, 5 waits; then 1 2 3 4 5", run: runOutboxBatch,
		},
		{
			name: "lab-e1", what: "a confirmation's event is delivered once",
			want: "1 row, 1 copy", run: runDuplicateEvent(0, false), after: rowsAndCopies,
		},
		{
			name: "lab-e2", what: "the same event is delivered again",
			want: "1 row, 1 copy", run: runDuplicateEvent(4, false), after: rowsAndCopies,
		},
		{
			name: "lab-e3", what: "another event id comes with the same dedupe key",
			want: "1 row, 1 copy", run: runDuplicateEvent(4, true), after: rowsAndCopies,
		},
		{
			name: "lab-cancel-sending", what: "the cancellation comes while the server holds the email's dot",
			want: "1 copy, SENT", run: runCancelWhileHeld(smtp.StageDot, false),
		},
		{
			name: "lab-flag", breaks: []evidence.Server{evidence.MailServer},
			what: "the cancellation comes while the email is sent, and the mail server rejects it temporarily",
			want: "0 copies, CANCELLED", run: runCancelWhileHeld(smtp.StageData, true),
		},
		{
			name: "lab-tomb", what: "the cancellation's event comes before the confirmation's",
			want: "a tombstone without event id; the confirmation adds 0 rows; 0 copies", run: runTombstone, after: afterTomb,
		},
	}
}

func (s *experimentEnv) confirm(ctx context.Context) error {
	return s.op(ctx, "confirm", func(ctx context.Context) evidence.OpOutcome {
		return s.Target.Confirm(ctx, s.booking.ID, s.booking.Recipient)
	})
}

func (s *experimentEnv) cancel(ctx context.Context) error {
	return s.op(ctx, "cancel", func(ctx context.Context) evidence.OpOutcome { return s.Target.Cancel(ctx, s.booking.ID) })
}

func (s *experimentEnv) op(ctx context.Context, name string, do func(context.Context) evidence.OpOutcome) error {
	o := evidence.Op{Name: name, Booking: s.booking.ID, Key: s.key(), Recipient: s.booking.Recipient}
	return s.Customer().Operate(ctx, o, func(ctx context.Context, o *evidence.Op) { o.Outcome = do(ctx) })
}

func (s *experimentEnv) key() string { return s.Target.Key(s.booking.ID, 1) }

func (s *experimentEnv) settled(ctx context.Context) (string, error) {
	return await(ctx, s, "the email settles", "notify", `SELECT status FROM notifications WHERE dedupe_key = $1`, func(status string) bool {
		return status == "SENT" || status == "CANCELLED" || status == "DEAD" || status == "EXPIRED"
	}, s.key())
}

func (s *experimentEnv) attempts() (attempts, copies int, messageIDs map[string]bool) {
	messageIDs = map[string]bool{}
	for _, a := range s.Mail.Ledger() {
		if a.Key != s.key() {
			continue
		}
		attempts++
		if a.Stored {
			copies++
		}
		messageIDs[a.MessageID] = true
	}
	return attempts, copies, messageIDs
}

func (s *experimentEnv) rule(b smtp.Builder) error {
	_, err := s.Mail.AddRule(b.To(s.booking.Recipient).Rule())
	return err
}

func runLostReply(ctx context.Context, s *experimentEnv) (string, error) {
	if err := errors.Join(s.rule(smtp.On(smtp.StageStored, smtp.Drop).First(1)), s.confirm(ctx)); err != nil {
		return "", err
	}
	state, err := s.settled(ctx)
	attempts, _, ids := s.attempts()
	return fmt.Sprintf("%d attempts, %s, %s", attempts, plural.Count(len(ids), "Message-ID"), state), err
}

// runCancelWhileHeld cancels while the mail server holds the email at a stage, and releases the email
// when its row has the cancellation.
func runCancelWhileHeld(at script.Stage, refused bool) func(context.Context, *experimentEnv) (string, error) {
	return func(ctx context.Context, s *experimentEnv) (string, error) {
		if refused {
			if err := s.rule(smtp.On(smtp.StageDot, smtp.Reply).Code(451)); err != nil {
				return "", err
			}
		}
		err := errors.Join(s.rule(smtp.On(at, smtp.HoldUntilReleased).For(5*time.Second).Times(1)), s.confirm(ctx))
		if err != nil {
			return "", err
		}
		wait, cancel := context.WithTimeout(ctx, experimentTimeout)
		defer cancel()
		sending := overdue.Begin(overdue.Progress)
		hold, err := s.Mail.AwaitHold(wait, func(h script.Hold) bool { return h.Recipient == s.booking.Recipient })
		if err != nil {
			return "", sending.Ended(wait, fmt.Errorf("its email was not held: %w", err))
		}
		defer s.Mail.Release(hold.ID)
		if err := s.cancel(ctx); err != nil {
			return "", err
		}
		if _, err := await(ctx, s, "the cancellation meets the email while it is sent", "notify",
			`SELECT cancel_requested FROM notifications WHERE dedupe_key = $1 AND status = 'SENDING'`,
			func(asked bool) bool { return asked }, s.key()); err != nil {
			return "", err
		}
		s.Mail.Release(hold.ID)
		state, err := s.settled(ctx)
		_, copies, _ := s.attempts()
		return plural.Irregular(copies, "copy", "copies") + ", " + state, err
	}
}

// relays of the booking database: who holds the lock, and how many there are.
const (
	holderSQL = `SELECT a.application_name FROM pg_locks l JOIN pg_stat_activity a USING (pid)
WHERE l.locktype = 'advisory' AND l.granted AND a.datname = current_database() AND a.application_name LIKE 'outbox-relay %'`
	relaysSQL = `SELECT count(DISTINCT application_name) FROM pg_stat_activity
WHERE datname = current_database() AND application_name LIKE 'outbox-relay %'`
)

func runRelayLock(ctx context.Context, s *experimentEnv) (string, error) {
	first, err := await(ctx, s, "a relay holds the lock", "booking", holderSQL, func(string) bool { return true })
	if err != nil {
		return "", err
	}
	if _, err := await(ctx, s, "a second relay stands by", "booking", relaysSQL, func(n int) bool { return n == 2 }); err != nil {
		return "", err
	}
	name := strings.TrimPrefix(first, "outbox-relay ")
	p := s.Process(name)
	if p == nil {
		return "", fmt.Errorf("the lock is held by %q, which is no process of the target", name)
	}
	if err := p.Kill(ctx); err != nil {
		return "", err
	}
	_, err = await(ctx, s, "the second relay takes over", "booking", holderSQL, func(who string) bool { return who != first })
	if err = errors.Join(err, p.Restart(context.WithoutCancel(ctx))); err != nil {
		return "", err
	}
	return "t, f; t after the first is gone", nil
}

// runOutboxBatch uses the outbox of the mail service: its relay is the same code, and the booking
// service ignores events that are not its own.
func runOutboxBatch(ctx context.Context, s *experimentEnv) (string, error) {
	if s.Parts.Topics == nil {
		return "", errors.New("the target publishes no events about emails")
	}
	conn, err := s.database(ctx, "notify")
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	// A record of 1.2 MB is above what the topic takes.
	if _, err := conn.Exec(ctx, `INSERT INTO outbox (event_id, topic, key, event_type, payload)
SELECT gen_random_uuid(), $1, 'lab-batch', 'Lab' || n, jsonb_build_object('n', n, 'fill', CASE n WHEN 3 THEN repeat('x', 1200000) ELSE '' END)
FROM generate_series(1, 5) n ORDER BY n`, s.Parts.Topics.Mail); err != nil {
		return "", err
	}
	const stateSQL = `SELECT string_agg(right(event_type, 1) || CASE
  WHEN published_at IS NOT NULL THEN ' published'
  WHEN attempts > 0 AND last_error <> '' THEN ' failed'
  ELSE ' waits' END, ', ' ORDER BY id) FROM outbox WHERE key = 'lab-batch'`
	first, err := await(ctx, s, "the third is refused", "notify", stateSQL, func(state string) bool { return strings.Contains(state, "3 failed") })
	if err != nil {
		return "", err
	}
	if _, err := conn.Exec(ctx, `UPDATE outbox SET payload = '{"n": 3}', next_attempt_at = NULL WHERE key = 'lab-batch' AND event_type = 'Lab3'`); err != nil {
		return "", err
	}
	order, err := await(ctx, s, "the rest is published", "notify",
		`SELECT coalesce(string_agg(right(event_type, 1), ' ' ORDER BY published_at, id) FILTER (WHERE published_at IS NOT NULL), '') FROM outbox WHERE key = 'lab-batch'`,
		func(order string) bool { return len(order) == len("1 2 3 4 5") })
	return first + "; then " + order, err
}

// runDuplicateEvent confirms a booking and publishes its event again, more times.
func runDuplicateEvent(more int, foreign bool) func(context.Context, *experimentEnv) (string, error) {
	return func(ctx context.Context, s *experimentEnv) (string, error) {
		if s.Parts.Topics == nil {
			return "", errors.New("the target's events cannot be repeated")
		}
		if err := s.confirm(ctx); err != nil {
			return "", err
		}
		for range more {
			if err := s.Parts.Topics.RepeatConfirm(ctx, s.booking.ID, foreign); err != nil {
				return "", err
			}
		}
		return "", nil
	}
}

func rowsAndCopies(ctx context.Context, s *experimentEnv) (string, error) {
	rows, err := read[int](ctx, s, "notify", `SELECT count(*) FROM notifications WHERE booking_id = $1`, s.booking.ID)
	_, copies, _ := s.attempts()
	return plural.Count(rows, "row") + ", " + plural.Irregular(copies, "copy", "copies"), err
}

func runTombstone(ctx context.Context, s *experimentEnv) (string, error) {
	if s.Parts.Topics == nil {
		return "", errors.New("the target's events cannot be forged")
	}
	if err := s.Parts.Bookings.Book(ctx, s.booking.ID, s.booking.Recipient); err != nil {
		return "", err
	}
	if err := s.Parts.Topics.CancelOvertakes(ctx, s.booking.ID, s.booking.Recipient); err != nil {
		return "", err
	}
	if _, err := await(ctx, s, "the tombstone", "notify", `SELECT status FROM notifications WHERE dedupe_key = $1`,
		func(string) bool { return true }, s.key()); err != nil {
		return "", err
	}
	// The customer cancels too: a confirmed booking without an email is a lost one.
	return "", errors.Join(s.confirm(ctx), s.cancel(ctx))
}

func afterTomb(ctx context.Context, s *experimentEnv) (string, error) {
	what, err := read[string](ctx, s, "notify", `SELECT string_agg(
  CASE WHEN status = 'CANCELLED' THEN 'a tombstone' ELSE status END || CASE WHEN event_id IS NULL THEN ' without event id' ELSE ' with an event id' END, ', ')
  || '; the confirmation adds ' || count(*) - 1 || ' rows' FROM notifications WHERE booking_id = $1`, s.booking.ID)
	_, copies, _ := s.attempts()
	return what + "; " + plural.Irregular(copies, "copy", "copies"), err
}
