package notifyd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestStatementsOfABatchDoNotGrowWithItsEvents(t *testing.T) {
	t.Parallel()
	type event func(id string) any
	var (
		confirm event = func(id string) any {
			return bookingEvent(contract.BookingConfirmed, id, 1, contract.Email, contract.SMS)
		}
		cancel event = func(id string) any {
			return bookingEvent(contract.BookingCancelled, id, 1, contract.Email, contract.SMS)
		}
		remind   event = func(id string) any { return requestEvent(id, id) }
		withdraw event = func(id string) any { return requestCancellation(id) }
	)
	staleTicket := func(id string) any {
		e := bookingEvent(contract.BookingConfirmed, id, 1)
		e.OccurredAt = lastWeek
		return e
	}
	staleRequest := func(id string) any {
		e := requestEvent(id, "")
		e.OccurredAt = lastWeek
		return e
	}
	const sent, unknown = `status = 'SENT', sent_at = now(), token = 1`, `status = 'UNKNOWN', token = 1`
	s := newBridged(t)
	for name, c := range map[string]struct {
		before, batch []event
		meanwhile     string // happens to the rows of before
	}{
		"confirmations":                {batch: []event{confirm}},
		"early-cancellations":          {batch: []event{cancel}},
		"cancellations-of-waiting":     {before: []event{confirm, remind}, batch: []event{cancel}},
		"cancellations-of-sent":        {before: []event{confirm, remind}, meanwhile: sent, batch: []event{cancel, withdraw}},
		"cancellations-of-unknown":     {before: []event{confirm, remind}, meanwhile: unknown, batch: []event{cancel, withdraw}},
		"requests":                     {batch: []event{remind}},
		"repeated-requests":            {before: []event{remind}, meanwhile: sent, batch: []event{remind}},
		"cancelled-requests":           {batch: []event{remind, withdraw}},
		"requests-after-cancellations": {batch: []event{withdraw, remind}},
		"rows-of-cancelled-bookings":   {before: []event{cancel}, batch: []event{confirm, remind}},
		"stale-events":                 {batch: []event{staleTicket, staleRequest}},
	} {
		statements := func(customers, copies int) int64 {
			prefix := fmt.Sprintf("%s-%d-", name, customers)
			ofAll := func(kinds []event) (events []any) {
				for i := range customers {
					for _, kind := range kinds {
						events = append(events, kind(prefix+strconv.Itoa(i)))
					}
				}
				return events
			}
			require.NoError(t, s.poll(recordsOf(t, ofAll(c.before)...)...))
			if c.meanwhile != "" {
				s.texts(t, `UPDATE notifications SET `+c.meanwhile+` WHERE booking_id LIKE '`+prefix+`%'`)
			}
			s.statements.Store(0)
			require.NoError(t, s.poll(recordsOf(t, slices.Repeat(ofAll(c.batch), copies)...)...))
			return s.statements.Load()
		}
		require.Equal(t, statements(2, 2), statements(50, 5), name)
	}
	require.Empty(t, s.texts(t, `SELECT reason FROM parked_events`))
	require.Empty(t, s.texts(t, `SELECT subject FROM cancellation_holds`))
}

func TestALockDelaysOnlyItsOwnCancellation(t *testing.T) {
	t.Parallel()
	cancelBooking := func(id string) any { return bookingEvent(contract.BookingCancelled, id, 1) }
	cancelRequest := func(id string) any { return requestCancellation(id) }
	for name, c := range map[string]struct {
		table  string
		cancel func(id string) any
	}{
		"row of a booking": {"notifications", cancelBooking},
		"row of a request": {"notifications", cancelRequest},
		"key of a request": {"notification_requests", cancelRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newBridged(t)
			var requests, cancellations []any
			for _, id := range []string{"a", "b", "c", "d", "e"} {
				requests = append(requests, requestEvent(id, id))
				cancellations = append(cancellations, c.cancel(id))
			}
			require.NoError(t, s.poll(recordsOf(t, requests...)...))
			locker, err := s.pool.Begin(s.ctx)
			require.NoError(t, err)
			defer func() { _ = locker.Rollback(s.ctx) }()
			_, err = locker.Exec(s.ctx, `SELECT FROM `+c.table+` WHERE dedupe_key = 'request:b' FOR UPDATE`)
			require.NoError(t, err)

			done := make(chan error, 1)
			records := recordsOf(t, cancellations...)
			go func() { done <- s.poll(records...) }()
			const waiting = `SELECT dedupe_key FROM notifications WHERE status <> 'CANCELLED'`
			testwait.Until(t, func() bool { return slices.Equal(s.texts(t, waiting), []string{"request:b"}) }, "the others are cancelled")
			require.Empty(t, done, "the batch is not finished")
			require.NoError(t, locker.Rollback(s.ctx))
			require.NoError(t, <-done)
			require.Empty(t, s.texts(t, waiting))
		})
	}
}

func TestABatchEqualsItsEventsOneByOne(t *testing.T) {
	t.Parallel()
	together, singly := newBridged(t), newBridged(t)
	rapid.Check(t, func(rt *rapid.T) {
		together.reset(rt)
		singly.reset(rt)
		for range rapid.IntRange(1, 3).Draw(rt, "batches") {
			// Few different events, so that many are repeats.
			different := rapid.SliceOfN(rapid.OneOf(anyBookingEvent, anyRequestEvent), 1, 12).Draw(rt, "different")
			events := rapid.SliceOfN(rapid.SampledFrom(different), len(different), 16).Draw(rt, "events")
			records := recordsOf(rt, events...)
			require.NoError(rt, together.poll(records...))
			for stage := range 3 {
				for i, event := range events {
					if stageOf(event) == stage {
						require.NoError(rt, singly.poll(records[i]))
					}
				}
			}
			require.Equal(rt, singly.answers(), together.answers())
			for _, sql := range storedWithoutIDsAndTimes {
				require.Equal(rt, singly.texts(rt, sql), together.texts(rt, sql), sql)
			}
			for _, key := range together.texts(rt, `SELECT dedupe_key FROM notifications WHERE status = 'PENDING' ORDER BY 1`) {
				fate := rapid.SampledFrom([]string{"waits", "claimed", "sent", "sent again", "deleted", "no reply", "rejected"}).Draw(rt, key)
				require.NoError(rt, together.work(t, key, fate))
				require.NoError(rt, singly.work(t, key, fate))
			}
		}
	})
}

// stageOf gives the bridge's order: cancellations of bookings, confirmations, and then requests with their cancellations.
func stageOf(event any) int {
	e, ofBooking := event.(contract.Event)
	switch {
	case !ofBooking:
		return 2
	case e.EventType.CreatesMail():
		return 1
	default:
		return 0
	}
}

var anyBookingEvent = rapid.Custom(func(t *rapid.T) any {
	e := bookingEvent(
		rapid.SampledFrom([]contract.EventType{contract.BookingCancelled, contract.BookingConfirmed, contract.BookingReopened}).Draw(t, "type"),
		rapid.SampledFrom([]string{"b1", "b2", "b3"}).Draw(t, "booking"),
		rapid.IntRange(1, 3).Draw(t, "generation"),
		rapid.SampledFrom([][]contract.Channel{nil, {contract.SMS}, {contract.Email, contract.SMS}}).Draw(t, "channels")...)
	switch rapid.SampledFrom([]string{"usual", "usual", "stale", "reused id", "other recipient", "first key"}).Draw(t, "form") {
	case "stale":
		e.OccurredAt = lastWeek
	case "reused id":
		e.EventID = "reused"
	case "other recipient":
		e.Data.Recipient = "ben@example.test"
	case "first key":
		e.DedupeKey = contract.TicketKey(e.BookingID, 1)
	}
	return e
})

var anyRequestEvent = rapid.Custom(func(t *rapid.T) any {
	key := rapid.SampledFrom([]string{"b1", "b2", "alone"}).Draw(t, "key")
	e := requestEvent(key, strings.TrimPrefix(key, "alone"))
	switch rapid.SampledFrom([]string{"usual", "cancellation", "stale", "scheduled", "reopened", "no template"}).Draw(t, "form") {
	case "cancellation":
		return requestCancellation(key)
	case "stale":
		e.OccurredAt = lastWeek
	case "scheduled":
		e.Notification.SendAfter = &nextWeek
	case "reopened":
		e.Notification.BookingID, e.Notification.Generation = "b1", 2
	case "no template":
		e.Notification.Template = "missing"
	}
	return e
})

var storedWithoutIDsAndTimes = []string{
	`SELECT (dedupe_key, booking_id, regexp_replace(event_id, '^resend:.*', ''), type, channel, recipient, payload, status, generation, attempt_limit,
	  cancel_requested, version, published_at IS NULL, next_attempt_at IS NULL, send_after > now())::text FROM notifications ORDER BY 1`,
	`SELECT (topic, key, payload - 'event_id' - 'occurred_at')::text FROM outbox ORDER BY payload->>'dedupe_key', id`,
	`SELECT (dedupe_key, digest, status, cancelled_at IS NULL)::text FROM notification_requests ORDER BY 1`,
	`SELECT a::text FROM notification_attachments a ORDER BY 1`,
	`SELECT (booking_id, generation)::text FROM cancelled_bookings ORDER BY 1`,
	`SELECT (subject, source, generation, parked)::text FROM cancellation_holds ORDER BY 1`,
	`SELECT (kind, dedupe_key, incident, details)::text FROM alerts ORDER BY 1`,
	`SELECT ("offset", reason)::text FROM parked_events ORDER BY 1`,
}

func (s bridged) reset(t require.TestingT) {
	s.logged.Reset()
	_, err := s.pool.Exec(s.ctx, `DELETE FROM notifications; DELETE FROM outbox; DELETE FROM notification_requests;
TRUNCATE cancelled_bookings, reopened_bookings; DELETE FROM cancellation_holds; DELETE FROM alerts; DELETE FROM parked_events`)
	require.NoError(t, err)
}

// answers returns what the store has answered to each event, in the order within each key.
func (s bridged) answers() []string {
	keyOf := func(line string) string {
		_, rest, _ := strings.Cut(line, "dedupe_key=")
		key, _, _ := strings.Cut(rest, " ")
		return key
	}
	return slices.SortedStableFunc(strings.Lines(s.logged.String()), func(a, b string) int { return cmp.Compare(keyOf(a), keyOf(b)) })
}

// work does to a waiting row what workers, operators and retention do between two batches.
func (s bridged) work(t *testing.T, key, fate string) error {
	row, err := s.store.ByKey(s.ctx, key)
	if err != nil || fate == "waits" {
		return err
	}
	claim, err := s.store.Attempts().Claim(s.ctx, row.ID, uuid.New())
	if err != nil || claim.Row == nil {
		return err
	}
	switch fate {
	case "no reply":
		_, err = s.store.Attempts().Ambiguous(s.ctx, row.ID, claim.Token, "no reply")
	case "rejected":
		_, err = s.store.Attempts().Permanent(s.ctx, row.ID, claim.Token, delivery.Refusal{Err: "550"})
	case "sent", "sent again", "deleted":
		_, err = s.store.Attempts().Accepted(s.ctx, row.ID, claim.Token, "250")
	}
	if err != nil {
		return err
	}
	switch fate {
	case "deleted":
		_, err = s.store.Sweeps().DeleteFinished(s.ctx, 0, 100)
	case "sent again":
		err = invoices{s.operated, t}.sendAgain(row)
	}
	if _, refused := errors.AsType[*delivery.SendAgainRefused](err); refused {
		return nil
	}
	return err
}

func TestTheBridgeDoesNotWaitForTheWorkersConnections(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	workers, err := pgxpool.NewWithConfig(s.ctx, s.pool.Config())
	require.NoError(t, err)
	workers.Close() // so that any use fails
	s.pool = workers
	s.store = delivery.New(workers, delivery.Config{})
	s.cfg.MaxAttempts = 4

	b := s.intake().bridgeOnOwnPool()
	records := recordsOf(t,
		bookingEvent(contract.BookingConfirmed, "a", 1, contract.Email, contract.SMS),
		bookingEvent(contract.BookingCancelled, "b", 1),
		requestCancellation("c"))
	require.NoError(t, s.intake().holdCancelled(s.ctx, records))
	require.NoError(t, b.Handle(s.ctx, records))
	require.NoError(t, b.Finish(s.ctx))
	require.Error(t, s.intake().bridgeWorks(s.ctx), "an event whose alert fails now must not be parked")

	s.pool = s.bridgePool
	require.Len(t, s.texts(t, `SELECT dedupe_key FROM notifications WHERE status = 'CANCELLED'`), 2)
	require.Equal(t, 2, s.published())
}
