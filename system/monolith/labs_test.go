package monolith

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/platform/amqp"
)

const wakeSQL = `SELECT pg_notify('` + channel + `', $1)`

// The experiments of requirement A1-03: where and when may an order wake the workers? Each prints
// its outcome. The wrong ways are in this file only.

func details(to string) contract.EventData {
	return contract.EventData{Recipient: to + "@example.test", Event: "Final"}
}

var errLater = errors.New("a later step of the order fails")

// outcome is what an experiment leaves.
type outcome struct{ Orders, Emails, WakeUps int }

// listening returns a function that counts the notifications since the call.
func (s *shop) listening() func() int {
	s.t.Helper()
	conn, err := pgx.Connect(s.t.Context(), s.db)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	_, err = conn.Exec(s.t.Context(), "LISTEN "+channel)
	require.NoError(s.t, err)
	return func() (n int) {
		// The answer to a statement comes after all notifications that were sent before it.
		_, err := conn.Exec(s.t.Context(), "SELECT 1")
		require.NoError(s.t, err)
		for {
			ctx, cancel := context.WithTimeout(s.t.Context(), time.Millisecond)
			_, err := conn.WaitForNotification(ctx)
			cancel()
			if err != nil {
				return n
			}
			n++
		}
	}
}

func (s *shop) left(id string, wakeUps int) outcome {
	s.t.Helper()
	o := outcome{
		Orders: one[int](s, `SELECT count(*) FROM orders WHERE id = $1`, id), Emails: one[int](s, `SELECT count(*) FROM notifications WHERE booking_id = $1`, id), WakeUps: wakeUps,
	}
	s.t.Logf("orders %d, emails %d, wake-ups %d", o.Orders, o.Emails, o.WakeUps)
	return o
}

// placing runs the transaction of an order with one more step.
func (s *shop) placing(id string, more func(tx pgx.Tx) error) error {
	return s.transaction(s.t.Context(), "place order "+id, func(ctx context.Context, tx pgx.Tx) error {
		if _, err := s.place(ctx, tx, id, details("ann")); err != nil {
			return err
		}
		return more(tx)
	})
}

// A1-01, LAB-T1, LAB-T1b, LAB-A, LAB-B: a wake-up in the same database and transaction shares the
// fate of the order.
func TestLabWakeUpInsideTheTransaction(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	for _, c := range []struct {
		lab  string
		more func(tx pgx.Tx) error
		want outcome
	}{
		{"T1 rollback", func(pgx.Tx) error { return errLater }, outcome{}},
		{"T1b commit", func(pgx.Tx) error { return nil }, outcome{1, 1, 1}},
		{"B the wake-up fails", func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), wakeSQL, strings.Repeat("x", 8001)) // Postgres takes 7,999 bytes
			return err
		}, outcome{}},
	} {
		t.Run(c.lab, func(t *testing.T) {
			wakeUps := s.listening()
			id := strings.Fields(c.lab)[0]
			err := s.placing(id, c.more)
			require.Equal(t, c.want.Orders == 0, err != nil)
			require.Equal(t, c.want, s.left(id, wakeUps()))
		})
	}
	t.Run("A its price", func(t *testing.T) {
		var took time.Duration
		require.NoError(t, s.placing("A", func(tx pgx.Tx) error {
			began := time.Now()
			_, err := tx.Exec(t.Context(), wakeSQL, key("A"))
			took = time.Since(began)
			return err
		}))
		t.Logf("the wake-up took %s of the transaction", took)
	})
}

// LAB-C, TRAP-1-6: after the commit, the same database gives no guarantee either.
func TestLabWakeUpOfTheSameDatabaseAfterTheCommit(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.broker = &broker{} // so that place does not notify
	wakeUps := s.listening()
	require.NoError(t, s.placing("C", func(pgx.Tx) error { return nil }))
	_, err := s.pool.Exec(t.Context(), wakeSQL, strings.Repeat("x", 8001))
	require.Error(t, err)
	require.Equal(t, outcome{1, 1, 0}, s.left("C", wakeUps()), "an order without a wake-up")
}

// silent accepts connections and never answers, as a broker behind a broken network.
func silent(t *testing.T) (url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return "amqp://guest:guest@" + l.Addr().String() + "/"
}

// LAB-D, TRAP-1-7: the transaction waits for a broker that does not answer, and keeps its locks.
func TestLabSilentBrokerInsideTheTransaction(t *testing.T) {
	t.Parallel()
	const patience = 500 * time.Millisecond
	s := newShop(t, nil)
	publisher := amqp.NewPublisher(amqp.Config{URLs: []string{silent(t)}, Name: "lab"})
	running, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- publisher.Run(running) }()
	var held time.Duration
	err := s.placing("D", func(pgx.Tx) error {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		err := publisher.Publish(ctx, []amqp.Message{{RoutingKey: wakeQueue}})[0]
		held = s.idleInTransaction()
		return err
	})
	require.Error(t, err)
	t.Logf("idle in transaction for %s", held.Round(100*time.Millisecond))
	require.GreaterOrEqual(t, held, patience)
	var limit string
	require.NoError(t, s.pool.QueryRow(t.Context(), `SHOW idle_in_transaction_session_timeout`).Scan(&limit))
	require.Equal(t, "5s", limit, "Postgres ends what waits for longer")
	require.Equal(t, outcome{}, s.left("D", 0), "a server that only wakes workers has prevented the order")
	stop()
	require.NoError(t, <-ended)
}

// idleInTransaction returns the longest time for which a session has been idle in a transaction.
func (s *shop) idleInTransaction() time.Duration {
	return one[time.Duration](s, `SELECT coalesce(max(clock_timestamp() - state_change), '0')
		FROM pg_stat_activity WHERE datname = current_database() AND state = 'idle in transaction'`)
}

// LAB-T4, LAB-E, TRAP-1-1: with a dead broker after the commit, the order is kept, the error is only
// reported, and the email is sent after the next poll.
func TestLabDeadBrokerAfterTheCommit(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"AMQP_URLS": silent(t), "POLL": "2s"})
	began := time.Now()
	s.order("E", "ann")
	t.Logf("answered after %s", time.Since(began).Round(time.Millisecond))
	s.eventually("the error is reported", func() bool { return strings.Contains(s.log.String(), "wake-up not published") })
	require.Equal(t, outcome{1, 1, 0}, s.left("E", 0))
	s.awaitEmail("E", "sent")
	t.Logf("sent after %s", time.Since(began).Round(100*time.Millisecond))
}

// LAB-ADMIN, C-03, C-05, TRAP-C1-4, TRAP-C1-5: somebody cancels or deletes the order in the database,
// and forgets the email.
func TestLabOrderChangedBehindTheApplication(t *testing.T) {
	t.Parallel()
	for name, sql := range map[string]string{
		"cancelled": `UPDATE orders SET status = 'CANCELLED' WHERE id = 'o1'`,
		"deleted":   `DELETE FROM orders WHERE id = 'o1'`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, nil)
			for _, id := range []string{"o1", "o2"} {
				_, err := s.Place(t.Context(), id, details("ann"))
				require.NoError(t, err)
			}
			s.exec(sql)
			_, claims, err := s.exchange(t.Context(), nil, one[[]uuid.UUID](s, `SELECT array_agg(id) FROM notifications`))
			require.NoError(t, err)
			t.Logf("%d of 2 emails claimed", len(claims))
			require.Len(t, claims, 1)
			require.Equal(t, "o2", claims[0].Row.BookingID, "the other order's email is sent")
			require.Equal(t, "CANCELLED", one[string](s, `SELECT status FROM notifications WHERE booking_id = 'o1'`))
		})
	}
}

// LAB-ATOM, C-02, TRAP-C1-2: a crash before the commit leaves order and email as they were.
func TestCancellationIsOneTransaction(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	_, err := s.Place(t.Context(), "o1", details("ann"))
	require.NoError(t, err)
	s.exec(`ALTER TABLE notifications ADD CONSTRAINT broken CHECK (status <> 'CANCELLED')`)
	_, err = s.Cancel(t.Context(), "o1")
	require.Error(t, err)
	o, err := read(t.Context(), s.pool, "o1")
	require.NoError(t, err)
	require.Equal(t, "PLACED", o.Status)
	require.Equal(t, "pending", o.Email)
}
