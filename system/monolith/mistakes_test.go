package monolith

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
)

func TestMistakesAreNamed(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t)})
	_, answer := s.call("POST", "/orders", `{"id":"o1","recipient":"ann@example.test","channels":["SMS"],"phone":"+15555550100"}`)
	require.Equal(t, []any{"channels", "phone"}, answer["ignored"])
	require.NotContains(t, answer, "phone")
	s.awaitEmail("o1", "sent")
	s.request("inv-2", "", http.StatusCreated)
	s.operate(func(ctx context.Context, o Operator) {
		for key, hint := range map[string]string{"o1": "whole key: ticket:o1 (SENT)", "ticket:o1": "is SENT, not DEAD", "o2": "check the spelling"} {
			report, err := o.Dead().Replay(ctx, dlq.Request{Key: key, Actor: "anna"})
			require.NoError(t, err)
			require.Contains(t, report.Hint, hint)
		}
		_, err := o.Dead().SendAgain(ctx, dlq.Request{Key: "inv-2", Actor: "anna", Why: "lost"})
		require.ErrorIs(t, err, delivery.ErrNoRow)
		require.ErrorContains(t, err, "request:inv-2")
	})
	s.cancel("o1")
	s.request("reminder", `,"booking_id":"o1"`, http.StatusOK)
	_, answer = s.call("GET", "/notifications/reminder", "")
	require.Contains(t, answer["reason"], "generation 1 of booking o1")
}

func TestEraseReachesTheOrders(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	for _, name := range []string{"ann", "joann"} {
		s.call("POST", "/orders", `{"id":"`+name+`","recipient":"`+name+`@example.test"}`)
		s.awaitEmail(name, "sent")
	}
	ann, err := retention.NewPerson([]string{"Ann@example.test"})
	require.NoError(t, err)
	s.operate(func(ctx context.Context, o Operator) {
		for _, dryRun := range []bool{true, false} {
			require.Zero(t, one[int](s, `SELECT count(*) FROM suppressions`))
			report, err := o.Erase(ctx, ann, dryRun)
			require.NoError(t, err)
			require.Equal(t, retention.EraseReport{Messages: 1, Orders: 1, DryRun: dryRun}, report)
			story, err := o.Trace(ctx, "ann")
			require.NoError(t, err)
			require.Equal(t, !dryRun, story.Mails[0].Erased)
		}
	})
	require.Equal(t, "joann", one[string](s, `SELECT string_agg(id, ',') FROM orders WHERE details <> '{}'`))
	s.awaitEmail("ann", "sent")
}

// failingTx fails its nth query.
type failingTx struct {
	pgx.Tx
	nth int
}

func (f *failingTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if f.nth--; f.nth == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return f.Tx.Query(ctx, sql, args...)
}

func TestAKeyThatMatchesNothingGivesAHintOrAnError(t *testing.T) {
	t.Parallel()
	startShop(t, nil).operate(func(ctx context.Context, o Operator) {
		tx, err := o.Dead().DB.Begin(ctx)
		require.NoError(t, err)
		defer func() { _ = tx.Rollback(ctx) }()
		dead, db := o.Dead(), &failingTx{Tx: tx}
		dead.Store = dead.Store.On(db)
		for _, command := range []func(context.Context, dlq.Request) (*dlq.Report, error){dead.Replay, dead.Discard} {
			for n := 1; ; n++ {
				db.nth = n
				report, err := command(ctx, dlq.Request{Key: "o1", Actor: "anna", Why: "test"})
				if db.nth > 0 { // no query failed
					require.NoError(t, err)
					require.Contains(t, report.Hint, "check the spelling")
					break
				}
				require.ErrorIs(t, err, io.ErrUnexpectedEOF, "query %d", n)
			}
		}
	})
}
