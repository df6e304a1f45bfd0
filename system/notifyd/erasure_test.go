package notifyd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
)

func (s bridged) erase(recipients ...string) error {
	person, err := retention.NewPerson(recipients)
	if err != nil {
		return err
	}
	_, err = retention.Erase(s.ctx, s.pool, s.store, person, retention.EraseOptions{})
	return err
}

const rowsWithAPerson = `SELECT dedupe_key FROM notifications WHERE recipient <> '' OR payload <> '{}' ORDER BY 1`

func confirmedAt(booking string, at time.Time, channels ...contract.Channel) contract.Event {
	e := bookingEvent(contract.BookingConfirmed, booking, 1, channels...)
	e.OccurredAt = at
	return e
}

func TestNoEarlierEventBringsAnErasedPersonBack(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	before := time.Now().Add(-time.Minute)
	require.NoError(t, s.erase("Anna@example.test", "+999 1000 0001"))
	_, err := s.store.Suppressions().Lift(s.ctx, "anna@example.test", "")
	require.NoError(t, err)

	misspelt := confirmedAt("misspelt", before)
	misspelt.Data.Recipient = "Anna <anna@example.test>"
	request := requestEvent("receipt", "")
	request.OccurredAt = before
	lateRequest := requestEvent("withdrawn", "")
	lateRequest.OccurredAt = before
	require.NoError(t, s.poll(recordsOf(t,
		confirmedAt("lost", before, contract.Email, contract.SMS), confirmedAt("stale", lastWeek), misspelt, request,
		bookingEvent(contract.BookingCancelled, "cancelled", 1, contract.Email, contract.SMS), confirmedAt("cancelled", before, contract.Email, contract.SMS),
		requestCancellation("withdrawn"), lateRequest,
	)...))

	require.Empty(t, s.texts(t, rowsWithAPerson))
	require.Empty(t, s.texts(t, `SELECT dedupe_key FROM notification_attachments`))
	require.Empty(t, s.texts(t, `SELECT kind FROM alerts`))
	require.Zero(t, s.published())
	require.Equal(t, []string{"cancelled"}, s.texts(t, `SELECT booking_id FROM cancelled_bookings`))
	require.ElementsMatch(t, []string{
		"request:receipt", "request:withdrawn", "ticket:cancelled", "ticket:cancelled:sms", "ticket:lost", "ticket:lost:sms", "ticket:misspelt", "ticket:stale",
	}, s.texts(t, `SELECT payload->>'dedupe_key' FROM outbox WHERE event_type = 'EmailCancelled'`))
}

func TestOnlyAnErasureAfterItsEventStopsATicket(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	require.NoError(t, s.erase("anna@example.test"))
	s.texts(t, `UPDATE erasures SET erased_at = erased_at - interval '1 hour'`)
	_, err := s.store.Suppressions().Suppress(s.ctx, delivery.ReasonUnsubscribed, "ben@example.test")
	require.NoError(t, err)
	minuteAgo := time.Now().Add(-time.Minute)
	unsubscribed := confirmedAt("unsubscribed", minuteAgo)
	unsubscribed.Data.Recipient = "ben@example.test"
	require.NoError(t, s.poll(recordsOf(t, confirmedAt("returned", minuteAgo), unsubscribed)...))
	require.Equal(t, 2, s.published())

	require.NoError(t, s.erase("anna@example.test"))
	require.NoError(t, s.poll(recordsOf(t, confirmedAt("between", minuteAgo))...))
	require.Equal(t, []string{"ticket:unsubscribed"}, s.texts(t, rowsWithAPerson), "the latest erasure counts")
}

func TestAnErasureWaitsForAnInsertInProgress(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	tx, err := s.pool.Begin(s.ctx)
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(s.ctx) }()
	_, err = s.store.On(tx).Intake().Insert(s.ctx, []delivery.NewRow{{
		DedupeKey: "ticket:b", BookingID: "b", EventID: "e", Type: contract.TicketConfirmation, Channel: contract.Email,
		Recipient: "anna@example.test.", Generation: 1, OccurredAt: lastWeek,
	}})
	require.NoError(t, err)

	erased := make(chan error, 1)
	go func() { erased <- s.erase("anna@example.test") }()
	const waiting = `SELECT query FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`
	testwait.Until(t, func() bool { return len(erased) > 0 || len(s.texts(t, waiting)) > 0 }, "the erasure waits or ends")
	require.NoError(t, tx.Commit(s.ctx))
	require.NoError(t, <-erased)
	require.Empty(t, s.texts(t, rowsWithAPerson))
}
