package delivery

import (
	"fmt"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

// The rows that are SENDING are those that a kill leaves UNKNOWN.
func TestNoClaimOvertakesAnOutcome(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	_, err := b.pool.Exec(t.Context(), `
		CREATE TABLE held (emails bigint);
		CREATE FUNCTION count_held() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO held SELECT count(*) FROM notifications WHERE status = 'SENDING'; RETURN NULL; END $$;
		CREATE TRIGGER count_held AFTER UPDATE ON notifications EXECUTE FUNCTION count_held()`)
	require.NoError(t, err)
	ids := make([]uuid.UUID, 400)
	for i := range ids {
		ids[i] = b.ticket(fmt.Sprint(i))
	}
	g, places := NewBatchingStore(b.Store.Attempts(), time.Minute, manyWorkers), make(chan struct{}, manyWorkers)
	var workers errgroup.Group
	for _, id := range ids {
		places <- struct{}{}
		workers.Go(func() error {
			room := sync.OnceFunc(func() { <-places })
			defer room()
			c, err := g.Claim(t.Context(), id, uuid.New())
			if err == nil {
				_, err = g.Accepted(WithRoom(t.Context(), room), id, c.Token, id.String())
			}
			return err
		})
	}
	require.NoError(t, workers.Wait())
	var most, sent, shared int
	require.NoError(t, b.pool.QueryRow(t.Context(), `SELECT (SELECT max(emails) FROM held),
		(SELECT count(*) FROM notifications WHERE status = 'SENT' AND provider_msg_id = id::text),
		(SELECT count(*) FROM (SELECT FROM held GROUP BY xmin::text HAVING count(*) > 1) AS both_kinds)`).Scan(&most, &sent, &shared))
	require.LessOrEqual(t, most, manyWorkers)
	require.Equal(t, len(ids), sent)
	require.Positive(t, shared, "outcomes and claims share transactions")
}
