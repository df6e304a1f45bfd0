package delivery

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

// entriesRead returns how many entries of the indexes of table notifications a function reads.
func (b bench) entriesRead(t *testing.T, read func(*Store)) int {
	t.Helper()
	tx := b.begin()
	must(tx.Exec(t.Context(), `SET LOCAL enable_seqscan = off; SET LOCAL jit = off`))(t)
	total := func() (entries int) {
		const sql = `SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid))::bigint FROM pg_index WHERE indrelid = 'notifications'::regclass`
		require.NoError(t, tx.QueryRow(t.Context(), sql).Scan(&entries))
		return entries
	}
	before := total()
	read(b.On(tx))
	after := total()
	require.NoError(t, tx.Rollback(t.Context()))
	return after - before
}

// addOldTickets adds rows that were made an hour ago.
func (b bench) addOldTickets(count int, status Status) {
	b.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, created_at)
SELECT id, id, '', id, 'TICKET_CONFIRMATION', 'EMAIL', 'a@example.test', '{}', $2, 1, 3, clock_timestamp() - interval '1 hour'
FROM (SELECT gen_random_uuid() AS id FROM generate_series(1, $1)) made`, count, string(status))
}

func TestACursorDoesNotRereadTheEmailsSinceASnapshot(t *testing.T) {
	t.Parallel()
	const sent = 1000
	b := newBench(t, AtLeastOnce)
	must(b.begin().Exec(t.Context(), `SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1`))(t)
	b.addOldTickets(sent, Pending)
	b.exec(`UPDATE notifications SET status = 'SENDING', attempts = 1, token = 1, unsettled = 1, locked_until = created_at, first_claimed_at = created_at`)
	b.exec(`UPDATE notifications SET status = 'SENT', locked_until = NULL, sent_at = now()`)
	limits := map[contract.MailType]int{contract.TicketConfirmation: batch, contract.Urgent: batch}
	cursor := b.Attempts().NewCursor()
	var found []uuid.UUID
	read := func(s *Store) {
		cursor.store = s.Attempts()
		found = ids(must(cursor.Claimable(t.Context(), limits, nil))(t))
	}
	require.GreaterOrEqual(t, b.entriesRead(t, read), 2*sent, "the snapshot keeps their entries")

	order := b.ticket("new")
	require.Less(t, b.entriesRead(t, read), batch)
	require.Equal(t, []uuid.UUID{order}, found)

	b.addOldTickets(sent, Pending)
	cursor.Rewind()
	read(b.Store)
	require.Less(t, b.entriesRead(t, read), 2*batch, "nor with a backlog")
	require.Len(t, found, batch)
	require.NotContains(t, found, order, "the older rows go first")
}

func TestACursorReturnsToTheRowsThatItsCallerLeftOut(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	all := []uuid.UUID{b.ticket("leased"), b.ticket("waiting")}
	b.claim(all[0])
	b.leaseRunsOut(all[0])
	b.exec(`UPDATE notifications SET created_at = created_at - interval '1 hour', locked_until = locked_until - interval '1 hour'`)
	limits := map[contract.MailType]int{contract.TicketConfirmation: batch}
	cursor := b.Attempts().NewCursor()
	require.Empty(t, must(cursor.Claimable(t.Context(), limits, all))(t))
	require.Equal(t, all, ids(must(cursor.Claimable(t.Context(), limits, nil))(t)))
}
