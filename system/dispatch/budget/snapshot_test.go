package budget

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
)

// An open snapshot keeps each version of the row, and makes its writes slow. All times are those of a bubble.
// No seed fixes the order of the goroutines, so the limits apply to the median of three runs.
func TestAHighRateNeedsNeitherManyNorQuickWrites(t *testing.T) {
	t.Parallel()
	const rate, slow = 100, 100 * time.Millisecond
	const slowFrom = 150 // versions
	for name, isSlow := range map[string]func(version int64) bool{
		"quick writes":             func(int64) bool { return false },
		"slow writes":              func(int64) bool { return true },
		"slow moves to a new page": func(version int64) bool { return version%4 == 0 },
	} {
		for _, stated := range []float64{rate, 0} {
			for _, processes := range []int{1, 3} {
				t.Run(fmt.Sprintf("%s/stated %g/%d processes", name, stated, processes), func(t *testing.T) {
					writeTime := func(version int64) time.Duration {
						if version > slowFrom && isSlow(version) {
							return slow
						}
						return 0
					}
					var sent, writesPerEmail, throttledPerEmail, p95 []float64
					for seed := range uint64(3) {
						synctest.Test(t, func(t *testing.T) {
							run := &trial{
								limiter: sliding(rate, time.Second), limits: Limits{Rate: stated}, takes: 50 * time.Millisecond,
								tickets: 2, from: 10 * time.Second, until: 40 * time.Second, store: newMemory(), seed: seed,
							}
							run.store.writeTime = writeTime
							run.run(t.Context(), processes)
							emails := float64(run.accepted) / (run.until - run.from).Seconds()
							run.store.mu.Lock()
							writes := float64(run.store.rows[""].Version) / run.until.Seconds()
							run.store.mu.Unlock()
							t.Logf("%.0f emails and %.0f writes a second, %d throttled, p95 %s", emails, writes, run.throttled, run.p95())
							sent = append(sent, emails)
							writesPerEmail = append(writesPerEmail, writes/emails)
							throttledPerEmail = append(throttledPerEmail, float64(run.throttled)/float64(run.accepted))
							p95 = append(p95, run.p95().Seconds())
						})
					}
					assert.Greater(t, median(sent), 0.8*headroom*rate)
					assert.Less(t, median(writesPerEmail), 0.5)
					assert.Less(t, median(throttledPerEmail), 0.05)
					assert.Less(t, median(p95), 1.5, "tickets go first")
				})
			}
		}
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func TestAReplyIsStoredWithoutAFurtherRequest(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newMemory()
		require.True(t, request(New(Config{Store: store, Limits: Limits{Rate: 100}}), Ticket, time.Second, ok))
		time.Sleep(2 * replyDelay)
		row, _, err := store.Swap(t.Context(), "", 0, nil)
		require.NoError(t, err)
		require.Contains(t, string(row.Data), `"Accepted":1`)
	})
}

func TestMostSwapsSkipTheVersionsThatASnapshotKeeps(t *testing.T) {
	t.Parallel()
	const versions, measured = 400, 20
	ctx := t.Context()
	pool, err := pgsession.Pool(ctx, servers.NewDatabase(t), "test", 2, 0)
	require.NoError(t, err)
	defer pool.Close()
	snapshot, err := pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	require.NoError(t, err)
	defer func() { require.NoError(t, snapshot.Rollback(ctx)) }()
	_, err = snapshot.Exec(ctx, "SELECT 1")
	require.NoError(t, err)
	data := []byte(`"` + strings.Repeat("x", 1800) + `"`) // four versions fill a page
	for version := range int64(versions) {
		_, swapped, err := Postgres{pool}.Swap(ctx, "account", version, data)
		require.NoError(t, err)
		require.True(t, swapped)
	}

	tx, err := pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(ctx)) }()
	pagesRead := func() (pages int) {
		require.NoError(t, tx.QueryRow(ctx, `SELECT pg_stat_get_xact_blocks_fetched('provider_budgets'::regclass)`).Scan(&pages))
		return pages
	}
	pagesOfASwap := func(data []byte) int {
		before := pagesRead()
		for i := range measured {
			_, err := tx.Exec(ctx, sqlSwap, "account", versions+i, data)
			require.NoError(t, err)
		}
		return (pagesRead() - before) / measured
	}
	assert.Less(t, pagesOfASwap(nil), 5, "a read")
	assert.Less(t, pagesOfASwap(data), versions/4/2, "a write")
}
