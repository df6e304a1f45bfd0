package notifyd

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/lockwait"
	"mailproof/system/platform/retry"
)

// lockWaits counts the statements that have timed out, by the lock timeout of their transaction.
type lockWaits struct {
	timeout string // of the present transaction
	counts  map[string]int
}

// noLockTimeout marks a wait that would last for a whole statement timeout.
const noLockTimeout = "none"

func (w *lockWaits) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if conn.PgConn().TxStatus() == 'I' {
		w.timeout = noLockTimeout
	}
	if strings.HasPrefix(data.SQL, "-- limit_lock_wait") {
		w.timeout = fmt.Sprint(data.Args...)
	}
	return ctx
}

func (w *lockWaits) TraceQueryEnd(_ context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	if lockwait.TimedOut(data.Err) {
		w.counts[w.timeout]++
	}
}

// handlerThatCountsWaits is that of the consumer. Its sessions end each long wait for a lock early.
func (s bridged) handlerThatCountsWaits(t *testing.T) (kafka.Handler, map[string]int) {
	waits := &lockWaits{counts: map[string]int{}}
	config := s.pool.Config()
	config.ConnConfig.Tracer = waits
	config.ConnConfig.RuntimeParams["lock_timeout"] = "50ms"
	pool, err := pgxpool.NewWithConfig(s.ctx, config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s.bridgePool = pool
	s.cfg.MaxAttempts = 4
	b := s.intake().bridgeOnOwnPool()
	return kafka.Handler{
		Begin: s.intake().holdCancelled, Handle: b.Handle, Park: b.Park, Finish: b.Finish,
		Works: func(context.Context) error { return nil }, Retry: retry.Retrier{Log: s.log},
	}, waits.counts
}

func TestTheEventsOfLockedRowsAreRetriedAndParkedTogether(t *testing.T) {
	t.Parallel()
	const attempts, kinds = 6, 2
	s := newBridged(t)
	var requests, cancellations []any
	var locked []string
	for i := range 25 {
		id := fmt.Sprint("b", i)
		requests = append(requests, requestEvent(id, id))
		if i%kinds == 0 {
			cancellations = append(cancellations, bookingEvent(contract.BookingCancelled, id, 1, contract.Email, contract.SMS))
		} else {
			cancellations = append(cancellations, requestCancellation(id))
		}
		if i%3 == 0 {
			locked = append(locked, id)
		}
	}
	require.NoError(t, s.poll(recordsOf(t, requests...)...))
	locker, err := s.pool.Begin(s.ctx)
	require.NoError(t, err)
	defer func() { require.NoError(t, locker.Rollback(s.ctx)) }()
	_, err = locker.Exec(s.ctx, `UPDATE notifications SET recipient = lower(recipient) WHERE booking_id = ANY($1)`, locked)
	require.NoError(t, err)

	handler, waits := s.handlerThatCountsWaits(t)
	sale := bookingEvent(contract.BookingConfirmed, "sold", 1)
	require.NoError(t, handler.Process(s.ctx, recordsOf(t, append(cancellations[1:], sale)...)))
	require.Equal(t, attempts, waits[noLockTimeout])
	require.Equal(t, attempts*kinds, waits["200ms"])
	require.Less(t, waits["1ms"], len(locked), "no search by trial")
	ticket, err := s.store.ByKey(s.ctx, sale.DedupeKey)
	require.NoError(t, err)
	require.Equal(t, delivery.Pending, ticket.Status)
	require.Equal(t, 1, s.published())

	require.NoError(t, handler.Process(s.ctx, recordsOf(t, cancellations[0])))
	require.Equal(t, attempts, waits[noLockTimeout], "the next batch does not wait again")

	require.ElementsMatch(t, locked, s.texts(t, `SELECT booking_id FROM notifications WHERE status <> 'CANCELLED' AND booking_id <> 'sold'`))
	require.ElementsMatch(t, locked, s.texts(t, `SELECT split_part(subject, ':', 2) FROM cancellation_holds`))
	require.Len(t, s.texts(t, `SELECT reason FROM parked_events`), len(locked))
}
