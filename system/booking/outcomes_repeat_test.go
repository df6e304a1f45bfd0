package booking

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/testkit/explaintest"
)

func (s shop) newRepeater() *Repeater {
	r := NewRepeater(OutcomesConfig{Pool: s.pool, Timeout: time.Hour, Log: slog.New(slog.DiscardHandler)})
	r.cancellations.pageSize = 3
	r.confirmations.pageSize = 3
	return r
}

func (s shop) texts(sql string) []string {
	rows, _ := s.pool.Query(s.Context(), sql)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(s, err)
	return texts
}

// publish does what the relay does, and returns the type and the dedupe key of each event.
func (s shop) publish() []string {
	return s.texts(`WITH published AS (UPDATE outbox SET published_at = now() WHERE published_at IS NULL RETURNING *)
SELECT event_type || ' ' || (payload->>'dedupe_key') FROM published ORDER BY id`)
}

// hearOutcome shows that somebody reads the events.
func (s shop) hearOutcome() { s.report("ticket:"+uuid.New().String(), contract.EmailSent) }

// requireRepeats lets time pass, in which other bookings get their outcomes, and makes a round.
func (s shop) requireRepeats(r *Repeater, after time.Duration, want ...string) {
	s.Helper()
	s.pass(after)
	s.hearOutcome()
	s.requireRound(r, want...)
}

func (s shop) requireRound(r *Repeater, want ...string) {
	s.Helper()
	_, err := r.round(s.Context())
	require.NoError(s, err)
	require.Equal(s, append([]string{}, want...), s.publish())
}

func TestAnEventIsRepeatedTwiceAsItWas(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("b")
	s.publish()
	const content = `SELECT concat_ws(' ', event_id, topic, key, payload) FROM outbox`
	first := s.texts(content)
	r := s.newRepeater()
	for range 2 {
		s.requireRepeats(r, 10*time.Minute)
		s.requireRepeats(r, 6*time.Minute, "BookingConfirmed ticket:b")
	}
	s.requireRepeats(r, time.Hour)
	s.requireRepeats(s.newRepeater(), time.Hour)
	require.Equal(t, first, s.texts(content))
	require.Empty(t, r.confirmations.open)
}

func TestNoRepeatIsSpentWhileNobodyReads(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("a")
	s.confirm("b")
	s.publish()
	s.hearOutcome()
	r := s.newRepeater()
	for range 2 * maxRepeats {
		s.pass(16 * time.Minute)
		s.requireRound(r, "BookingConfirmed ticket:a")
		s.pass(time.Minute)
		s.requireRound(r, "BookingConfirmed ticket:b")
	}
	for range maxRepeats {
		s.requireRepeats(r, 16*time.Minute, "BookingConfirmed ticket:a", "BookingConfirmed ticket:b")
	}
	s.requireRepeats(r, 16*time.Minute)
}

func TestProbesWaitForTheRelayAndEnd(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("a")
	s.confirm("b")
	s.publish()
	r := s.newRepeater()
	s.pass(20 * time.Hour)
	_, err := r.round(t.Context())
	require.NoError(t, err)
	s.pass(time.Minute)
	s.requireRound(r, "BookingConfirmed ticket:a")

	s.pass(5 * time.Hour)
	for range maxRepeats {
		s.requireRound(r, "BookingConfirmed ticket:a")
		s.pass(time.Hour)
	}
	s.requireRound(r)
}

func TestTheAgeOfAnEventCountsFromItsPublication(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("old")
	s.publish()
	s.confirm("held")
	s.pass(25 * time.Hour)
	running := s.newRepeater()
	s.requireRepeats(running, 0, "BookingConfirmed ticket:held") // its first publication
	s.requireRepeats(running, 10*time.Minute)
	s.requireRepeats(running, 6*time.Minute, "BookingConfirmed ticket:held")
	s.requireRepeats(s.newRepeater(), 23*time.Hour, "BookingConfirmed ticket:held")
}

func TestCancellationsGoFirstAndTheirConfirmationsNever(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for _, id := range []string{"confirmed", "cancelled", "reopened"} {
		s.confirm(id)
	}
	s.do(Cancel, "cancelled")
	s.do(Cancel, "reopened")
	s.do(Reopen, "reopened")
	s.publish()
	r := s.newRepeater()
	s.requireRepeats(r, time.Hour, "BookingCancelled ticket:cancelled", "BookingCancelled ticket:reopened")
	s.requireRepeats(r, time.Minute, "BookingConfirmed ticket:confirmed", "BookingReopened ticket:reopened:v2")
	s.requireRepeats(r, time.Minute)
}

func TestAConfirmationThatIsCancelledDuringARoundIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("b")
	s.publish()
	s.pass(time.Hour)
	r := s.newRepeater()
	due, err := r.confirmations.findDue(t.Context(), 1)
	require.NoError(t, err)
	require.Len(t, due, 1)
	s.do(Cancel, "b")
	require.NoError(t, r.repeat(t.Context(), due))
	require.Equal(t, []string{"BookingCancelled ticket:b"}, s.publish())
}

func TestOnlyItsOwnOutcomeEndsTheRepeatsOfAnEvent(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for _, id := range []string{"sent", "bounced", "stopped", "late", "bounced-late"} {
		s.confirm(id)
		s.do(Cancel, id)
	}
	s.report("ticket:sent", contract.EmailSent)
	s.report("ticket:bounced", contract.EmailBounced)
	s.report("ticket:stopped", contract.EmailCancelled)
	s.report("ticket:late", contract.EmailCancelTooLate)
	s.report("ticket:bounced-late", contract.EmailBounced)
	s.report("ticket:bounced-late", contract.EmailCancelTooLate)
	s.confirm("dead")
	s.report("ticket:dead", contract.EmailFailed)
	s.confirm("sms", contract.SMS)
	s.report("ticket:sms:sms", contract.EmailSent)
	s.confirm("both", contract.Email, contract.SMS)
	s.report("ticket:both", contract.EmailSent)
	s.publish()
	r := s.newRepeater()
	s.requireRepeats(r, time.Hour, "BookingCancelled ticket:sent", "BookingCancelled ticket:bounced")
	s.requireRepeats(r, time.Minute, "BookingConfirmed ticket:both")
}

func TestAllProcessesShareOneRate(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for i := range 8 {
		s.confirm(fmt.Sprint("b", i))
	}
	s.publish()
	s.pass(time.Hour)
	rounds := func() {
		s.hearOutcome()
		var all errgroup.Group
		for range 3 {
			r := s.newRepeater()
			r.perTurn = 2
			all.Go(func() error { _, err := r.round(t.Context()); return err })
		}
		require.NoError(t, all.Wait())
	}
	rounds()
	s.pass(time.Minute)
	rounds()
	require.Len(t, s.publish(), 2, "nothing is added while the relay is behind")
	s.exec(`UPDATE booking_repeat_turn SET taken_at = now() + interval '9 seconds'`)
	rounds()
	require.Empty(t, s.publish(), "the turn is taken")
	s.exec(`UPDATE booking_repeat_turn SET taken_at = now() + interval '1 hour'`)
	rounds()
	require.Equal(t, []string{"BookingConfirmed ticket:b2", "BookingConfirmed ticket:b3"}, s.publish(), "the clock was set back")
}

func TestNoRepeatScansTheTable(t *testing.T) {
	t.Parallel()
	rows := explaintest.Rows(t, 35_000)
	s := newShop(t)
	s.fillWeek(rows)
	var ids []int64
	for i := range repeatsPerTurn {
		ids = append(ids, int64(rows-1000-i))
	}
	tx, err := s.pool.Begin(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) })
	e := explaintest.New(t, tx, "repeats", rows)
	e.Explain("open", openSQL, ids, minOutcomeAge, maxOutcomeAge, maxRepeats)
	e.Explain("repeat", repeatSQL, ids, minOutcomeAge, maxOutcomeAge, maxRepeats, turnLength, ids[0])
	e.Explain("silent", isSilentSQL, maxSilence)
	e.Check(func(string) int64 { return 2 * pageSize })
}
