package notifyd

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/intake/bridge"
	"mailproof/system/ops/mailcmd"
	"mailproof/system/ops/parkedcmd"
)

// command runs a command of notifyd.
func (s invoices) command(out io.Writer, args ...string) error {
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(mailcmd.Program{Name: "notifyd", Out: out, Dead: func(_ *cobra.Command, do func(context.Context, dlq.Operator) error) error {
		return do(s.t.Context(), operator(s.connections))
	}}.Commands()...)
	root.AddCommand(parkedcmd.New("notifyd", out, func(_ *cobra.Command, do func(context.Context, parked.Operator) error) error {
		return do(s.t.Context(), s.intake().parked().operator())
	}))
	root.SetArgs(args)
	return root.Execute()
}

func (s invoices) output(args ...string) string {
	s.t.Helper()
	var out strings.Builder
	require.NoError(s.t, s.command(&out, args...))
	return out.String()
}

func (s invoices) count(from string) (n int) {
	s.t.Helper()
	require.NoError(s.t, s.pool.QueryRow(s.t.Context(), `SELECT count(*) FROM `+from).Scan(&n))
	return n
}

func (s invoices) parkCancellation(booking string) {
	s.t.Helper()
	e := parked.Event{Topic: booking, BookingID: booking, Generation: 1}
	require.NoError(s.t, bridge.Holds{Pool: s.pool}.Park(s.t.Context(), e))
	require.NoError(s.t, s.intake().parked().holdRest(s.t.Context()))
}

// firstWrite calls itself before the first output.
type firstWrite struct {
	strings.Builder
	before func()
}

func (w *firstWrite) Write(p []byte) (int, error) {
	if w.Len() == 0 {
		w.before()
	}
	return w.Builder.Write(p)
}

func TestHoldChangesNoRowAndIsNotLate(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	row := s.ask("k", 1, false)
	s.parkCancellation("b1")
	held, err := s.store.Get(t.Context(), row.ID)
	require.NoError(t, err)
	require.Equal(t, row.SendAfter, held.SendAfter)
	counts, err := s.store.Rows().Count(t.Context(), row.Type)
	require.NoError(t, err)
	require.Equal(t, delivery.Counts{Waiting: 1}, counts)
	claim, err := s.store.Attempts().Claim(t.Context(), row.ID, uuid.New())
	require.NoError(t, err)
	require.Nil(t, claim.Row)
	require.Positive(t, claim.Wait, "its wake-up message must come again")
}

func TestHeldEmailOfADeadWorkerWaitsAndTakesNoClaim(t *testing.T) {
	t.Parallel()
	s, ctx := newInvoices(t), t.Context()
	s.store = delivery.New(s.pool, delivery.Config{
		MaxAttempts: 4, Lease: time.Millisecond, Policies: map[contract.MailType]delivery.Policy{contract.Transactional: delivery.AtLeastOnce},
	})
	held := s.ask("held", 1, false)
	require.Equal(t, delivery.Sending, s.claim(held))
	claimable := func() (ids []uuid.UUID) {
		rows, err := s.store.Attempts().NewCursor().Claimable(ctx, map[contract.MailType]int{held.Type: 10}, nil)
		require.NoError(t, err)
		for _, row := range rows {
			ids = append(ids, row.ID)
		}
		return ids
	}
	require.Eventually(t, func() bool { return len(claimable()) == 1 }, time.Minute, time.Millisecond, "its lease is over")
	s.exec(`INSERT INTO cancellation_holds VALUES ('request:held', '', 1, false)`)

	ended, err := s.store.Sweeps().LeaseOver(ctx, 10)
	require.NoError(t, err)
	require.Empty(t, ended)
	require.Equal(t, delivery.Sending, s.claim(held))
	next := s.ask("next", 1, false)
	require.Equal(t, []uuid.UUID{next.ID}, claimable())
	claims, err := s.store.Attempts().ClaimEach(ctx, []uuid.UUID{held.ID, next.ID}, uuid.New())
	require.NoError(t, err)
	require.Len(t, claims, 1)
	require.Equal(t, next.ID, claims[0].Row.ID)

	s.exec(`DELETE FROM cancellation_holds`)
	require.Contains(t, claimable(), held.ID)
}

// The claims of an earlier release do not ask for a cancellation.
func TestTriggerRefusesTheClaimOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	s.ask("held", 1, false)
	s.ask("reopened", 2, false)
	s.parkCancellation("b1")
	s.exec(`UPDATE notifications SET status = 'SENDING', token = token + 1, locked_until = now()`)
	require.Equal(t, 1, s.count(`notifications WHERE status = 'PENDING' AND dedupe_key = 'request:held'`))
	require.Equal(t, 1, s.count(`notifications WHERE status = 'SENDING'`))
}

func TestHoldEndsWhenAnEarlierReleaseHasStoredItsCancellation(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	s.exec(`INSERT INTO cancellation_holds VALUES
  ('booking:b1', 't/0/1/x', 1, false, now() - interval '1 h'), ('booking:b1', 't/0/2/x', 2, false, now() - interval '1 h');
INSERT INTO cancelled_bookings (booking_id, generation) VALUES ('b1', 1)`)
	require.NoError(t, s.intake().parked().holdRest(t.Context()))
	require.Zero(t, s.count(`cancellation_holds WHERE generation = 1`))
	require.Equal(t, 1, s.count(`cancellation_holds`), "the newer one is not stored")
}

func TestOperatorListsAndLiftsAnyHold(t *testing.T) {
	t.Parallel()
	s := newInvoices(t)
	rows := map[string]delivery.Row{"booking:b1": s.ask("invoice", 1, false), "request:event": s.ask("event", 2, false), "request:call": s.ask("call", 2, false)}
	s.parkCancellation("b1")
	record := &kgo.Record{Topic: "t", Value: []byte(`{"event_type":"NotificationCancelled","notification":{"key":"event"}}`)}
	require.NoError(t, s.intake().holdCancelled(t.Context(), []*kgo.Record{record}))
	s.exec(`INSERT INTO cancellation_holds VALUES ('request:call', '', 2, false)`)
	require.ErrorContains(t, s.command(io.Discard, "holds", "lift", "booking:b1"), "--why")
	require.ErrorContains(t, s.command(io.Discard, "holds", "lift", "b1"), "holds list")

	for subject, row := range rows {
		require.Regexp(t, subject+".*"+row.DedupeKey, s.output("holds", "list"))
		require.Contains(t, s.output("holds", "lift", subject, "--dry-run"), row.DedupeKey)
		out := &firstWrite{before: func() { require.Equal(t, delivery.Pending, s.claim(row), "it says so first") }}
		require.NoError(t, s.command(out, "holds", "lift", subject, "--actor", "anna", "--why", "a mistake"))
		require.Contains(t, out.String(), row.DedupeKey)
		require.NoError(t, s.intake().parked().holdRest(t.Context()))
		require.Equal(t, delivery.Sending, s.claim(row), subject)
	}
	require.Equal(t, 1, s.count(`parked_events WHERE decision = 'discarded' AND actor = 'anna'`))
	require.Zero(t, s.count(`cancellation_holds`))
}
