package notifyd

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery/parked"
	"mailproof/system/intake/bridge"
	"mailproof/system/platform/kafka"
)

// consume processes a batch as notifyd's consumer does.
func (s bridged) consume(t *testing.T, records ...*kgo.Record) {
	t.Helper()
	b := bridge.New(s.intake().bridgeConfig(s.pool, s.store, s.intake().requests))
	h := kafka.Handler{
		Retry: s.retry, Begin: s.intake().holdCancelled, Handle: b.Handle, Park: b.Park, Finish: b.Finish,
		Works: func(context.Context) error { return nil },
	}
	require.NoError(t, s.intake().repeats().Drop(h).Process(t.Context(), records))
}

func (s bridged) park(t *testing.T, r *kgo.Record) {
	t.Helper()
	require.NoError(t, bridge.New(s.intake().bridgeConfig(s.pool, s.store, s.intake().requests)).Park(t.Context(), r, "it failed"))
}

func (s bridged) discardParked(t *testing.T) {
	t.Helper()
	events, err := parked.List(t.Context(), s.pool, parked.Selection{})
	require.NoError(t, err)
	for _, e := range events {
		require.NoError(t, s.intake().parked().operator().Discard(t.Context(), e, parked.Audit{Actor: "test", Why: "test"}))
	}
}

const emailStates = `SELECT dedupe_key || ' ' || status FROM notifications ORDER BY 1`

func TestARepeatOfAParkedOrDiscardedEventChangesNothing(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	s.consume(t, recordsOf(t, bookingEvent(contract.BookingConfirmed, "kept", 1))...)
	confirmation, cancellation := bookingEvent(contract.BookingConfirmed, "b", 1), bookingEvent(contract.BookingCancelled, "kept", 1)
	first := recordsOf(t, confirmation, cancellation)
	for _, r := range first {
		s.park(t, r)
	}
	s.consume(t, recordsOf(t, confirmation, cancellation)...)
	s.discardParked(t)
	_, err := s.pool.Exec(t.Context(), `UPDATE parked_events SET record_key = '', body = ''`) // as an erasure does
	require.NoError(t, err)
	s.consume(t, recordsOf(t, confirmation, cancellation)...)
	s.consume(t, first...) // a topic that is made anew uses its offsets again
	require.Equal(t, []string{"ticket:kept PENDING"}, s.texts(t, emailStates))
	require.Empty(t, s.texts(t, `SELECT subject FROM cancellation_holds`))
	require.Len(t, s.texts(t, `SELECT reason FROM parked_events`), 2)

	confirmation.EventID = "re-emitted-1"
	cancellation.EventID = "re-emitted-2"
	s.consume(t, recordsOf(t, confirmation, cancellation)...)
	require.Equal(t, []string{"ticket:b PENDING", "ticket:kept CANCELLED"}, s.texts(t, emailStates))
}

func TestAnOutageEndsWithOneEmailOrOneParkedEvent(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	good, bad := bookingEvent(contract.BookingConfirmed, "good", 1), bookingEvent(contract.BookingConfirmed, "bad", 1)
	good.OccurredAt = time.Now().Add(-time.Hour)
	bad.Version = 99
	s.consume(t, recordsOf(t, good, bad, good, bad)...)
	s.consume(t, recordsOf(t, good, bad)...)
	require.Equal(t, []string{"ticket:good PENDING"}, s.texts(t, emailStates))
	require.Len(t, s.texts(t, `SELECT reason FROM parked_events`), 1)
	require.Len(t, s.texts(t, `SELECT kind FROM alerts`), 1)
}

func TestTheSameBodyUnderAnotherKeyIsNoRepeat(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	bad := bookingEvent(contract.BookingConfirmed, "bad", 1)
	bad.Version = 99
	records := recordsOf(t, bad, bad, bad)
	records[1].Key = []byte("second")
	records[2].Key = []byte("third")
	s.consume(t, records[:2]...)
	s.consume(t, records[2])
	require.Len(t, s.texts(t, `SELECT reason FROM parked_events`), 3)
	require.Len(t, s.texts(t, `SELECT kind FROM alerts`), 3)
}

func TestAParkedRecordThatIsReadAgainAfterACrashGetsItsAlert(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	bad := bookingEvent(contract.BookingConfirmed, "bad", 1)
	bad.Version = 99
	records := recordsOf(t, bad)
	require.NoError(t, parked.Park(t.Context(), s.pool, parked.Of(records[0], "undecodable")))
	s.consume(t, records...)
	require.Equal(t, []string{"event-parked"}, s.texts(t, `SELECT kind FROM alerts`))
}

func TestARequestMayBeMadeAgainAfterItsDiscard(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	event := requestEvent("k", "")
	s.park(t, recordsOf(t, event)[0])
	s.discardParked(t)
	s.consume(t, recordsOf(t, event)...)
	require.Equal(t, []string{"request:k PENDING"}, s.texts(t, emailStates))
}
