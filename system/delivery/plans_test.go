package delivery

import (
	"fmt"
	"testing"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/platform/pgsession"
)

// keepPlans turns autovacuum off for every table, because an ANALYZE discards the plans that these
// tests examine. They must not run in parallel either: DDL in any database can overflow the
// server's queue of invalidations, which discards all plans of a session.
func keepPlans(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	var statements string
	require.NoError(t, pool.QueryRow(t.Context(), `
		SELECT string_agg(format('ALTER TABLE %s SET (autovacuum_enabled = false)', relid::regclass), '; ')
		FROM pg_stat_user_tables`).Scan(&statements))
	_, err := pool.Exec(t.Context(), statements)
	require.NoError(t, err)
}

// A session that has run its statements on a table of a few rows does not read the
// whole table once it has grown: with the settings of pgsession.PreferIndexes it never does,
// without them it does, or this test would show nothing.
func TestPlansOfASmallTableAreGoodForALargeOne(t *testing.T) {
	for _, before := range []int{0, 3, 30, 100, 1000} {
		assert.Less(t, readAfterGrowth(t, true, before), 500, "after %d finished emails", before)
	}
	require.Greater(t, readAfterGrowth(t, false, 0), 5000)
}

// readAfterGrowth counts the rows and index entries that a group's statements read in a
// session that has planned them before the table grew. It had so many finished emails then.
func readAfterGrowth(t *testing.T, steady bool, finished int) (read int) {
	t.Helper()
	b := newBench(t, AtMostOnce)
	keepPlans(t, b.pool)
	cfg := b.pool.Config()
	cfg.MaxConns = 1
	if steady {
		pgsession.PreferIndexes(cfg.ConnConfig.RuntimeParams)
	}
	session, err := pgxpool.NewWithConfig(t.Context(), cfg)
	require.NoError(t, err)
	defer session.Close()

	add := func(from, to int) []uuid.UUID {
		rows := make([]NewRow, 0, to-from)
		for i := from; i < to; i++ {
			key := contract.CampaignKey("grown", fmt.Sprint(i))
			rows = append(rows, NewRow{
				DedupeKey: key, EventID: key, CampaignID: "grown", Type: contract.Marketing, Channel: contract.Email,
				Recipient: "a@example.com", Payload: []byte(`{}`), Generation: 1,
			})
		}
		found, err := b.Intake().Insert(t.Context(), rows)
		require.NoError(t, err)
		ids := make([]uuid.UUID, len(found))
		for i, f := range found {
			ids[i] = f.ID
		}
		return ids
	}
	// life is what a lane does with a group, taken back: the rows can be used
	// again.
	life := func(ids []uuid.UUID) {
		tx, err := session.Begin(t.Context())
		require.NoError(t, err)
		defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
		const soFar = `SELECT sum(pg_stat_get_xact_tuples_returned(oid)) - $1 FROM pg_class WHERE relname LIKE 'notification%'`
		require.NoError(t, tx.QueryRow(t.Context(), soFar, 0).Scan(&read))
		s := New(session, testConfig(AtMostOnce)).On(tx)
		require.NoError(t, s.Intake().MarkWaiting(t.Context(), ids[:1]))
		require.NoError(t, s.Intake().MarkPublished(t.Context(), ids))
		asked := make([]claiming, len(ids))
		for i, id := range ids {
			asked[i] = claiming{id: id, claimID: uuid.New()}
		}
		claims, err := s.Attempts().claimGroup(t.Context(), asked)
		require.NoError(t, err)
		stores, accepts := make([]storing, len(ids)), make([]Acceptance, len(ids))
		for i, c := range claims {
			require.NotNil(t, c)
			require.NotNil(t, c.Row)
			stores[i] = storing{id: ids[i], token: c.Token, mail: []byte("mail")}
			accepts[i] = Acceptance{ID: ids[i], Token: c.Token, ProviderID: "250"}
		}
		_, err = s.Attempts().storeGroup(t.Context(), stores)
		require.NoError(t, err)
		_, err = s.Attempts().AcceptEach(t.Context(), accepts)
		require.NoError(t, err)
		require.NoError(t, tx.QueryRow(t.Context(), soFar, read).Scan(&read))
	}
	if finished > 0 {
		add(-finished, 0)
		for _, sql := range []string{"UPDATE notifications SET status = 'EXPIRED'", "VACUUM ANALYZE notifications"} {
			_, err := b.pool.Exec(t.Context(), sql)
			require.NoError(t, err)
		}
	}
	few := add(0, 4)
	for range 10 { // from the sixth time on a plan is kept
		life(few)
	}
	for from := 4; from < 10_000; from += 500 {
		add(from, from+500)
	}
	life(few)
	var planned int
	require.NoError(t, session.QueryRow(t.Context(), `SELECT max(custom_plans) FROM pg_prepared_statements WHERE statement LIKE '-- %'`).Scan(&planned))
	require.LessOrEqual(t, planned, 5, "a statement is planned at each call")
	require.Equal(t, steady, planned == 0, "with the settings, the first plan is kept")
	return read
}

// The same for the statements of a batch of cancellations and requests.
func TestPlansOfABatchAreGoodAfterGrowth(t *testing.T) {
	for _, before := range []int{0, 3, 100} {
		b := eventsBench(t, AtMostOnce)
		keepPlans(t, b.pool)
		cfg := b.pool.Config()
		cfg.MaxConns = 1
		pgsession.PreferIndexes(cfg.ConnConfig.RuntimeParams)
		session := must(pgxpool.NewWithConfig(t.Context(), cfg))(t)
		t.Cleanup(session.Close)

		// life leaves a ticket, a reminder and a hold for each booking, and returns what it has read.
		life := func(from, to int) (read int) {
			var keys []string
			var requests []NewRequest
			var cancellations []CancelRequest
			for i := from; i < to; i++ {
				id := fmt.Sprint("b", i)
				keys = append(keys, id)
				requests = append(requests, NewRequest{Request: reminder(id, id, 1), Expired: i%50 == 0})
				cancellations = append(cancellations, cancelOf(id, 1))
			}
			tx := must(session.Begin(t.Context()))(t)
			defer func() { _ = tx.Rollback(t.Context()) }()
			s := b.On(tx)
			const soFar = `SELECT sum(pg_stat_get_xact_tuples_returned(oid)) - $1 FROM pg_class WHERE relname ~ '^(notification|cancel)'`
			require.NoError(t, tx.QueryRow(t.Context(), soFar, 0).Scan(&read))
			must(tx.Exec(t.Context(), `INSERT INTO cancellation_holds SELECT 'booking:' || unnest($1::text[]), '', 2, true ON CONFLICT DO NOTHING`, keys))(t)
			must(s.Requests().RequestEach(t.Context(), requests))(t)
			must(s.Intake().CancelEach(t.Context(), cancellations))(t)
			must(s.Requests().CancelRequestedEach(t.Context(), keys))(t)
			require.NoError(t, tx.QueryRow(t.Context(), soFar, read).Scan(&read))
			require.NoError(t, tx.Commit(t.Context()))
			return read
		}
		if before > 0 {
			life(-before, 0)
			b.exec("VACUUM ANALYZE notifications, notification_requests, cancelled_bookings, cancellation_holds")
		}
		for range 10 {
			life(0, 2)
		}
		life(2, 800)
		assert.Less(t, life(798, 802), 300, "after %d bookings", before)
	}
}
