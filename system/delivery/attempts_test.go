package delivery

import (
	"testing"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// kept returns the position, number, provider, outcome, reply and cost of each attempt that is kept.
func (b bench) kept(id uuid.UUID) []string {
	b.t.Helper()
	rows, _ := b.db.Query(b.t.Context(), `SELECT concat_ws(' ', position, number, nullif(provider, ''), outcome, nullif(reply, ''),
		CASE WHEN NOT counted THEN 'free' END) FROM failed_attempts WHERE notification_id = $1 ORDER BY position`, id)
	return must(pgx.CollectRows(rows, pgx.RowTo[string]))(b.t)
}

func (b bench) refuse(id uuid.UUID, r Refusal) {
	b.t.Helper()
	must(b.Attempts().Transient(b.t.Context(), id, b.claim(id).Token, r))(b.t)
	b.becomesDue(id)
}

func TestEachAttemptThatDidNotSucceedIsKept(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	id := b.ticket("b1")
	b.exec(`UPDATE notifications SET attempt_limit = 9`)
	b.refuse(id, Refusal{Err: "421", Free: true})
	b.refuse(id, Refusal{Err: "postponed: the provider is paused", Free: true})
	b.refuse(id, Refusal{Err: "451"})
	must(b.Attempts().Ambiguous(ctx, id, b.claim(id).Token, "EOF"))(t)
	b.becomesDue(id)
	killed := b.claim(id)
	b.leaseRunsOut(id)
	last := b.claim(id)
	must(b.Attempts().Transient(ctx, id, killed.Token, Refusal{Err: "too late"}))(t)
	for range 2 { // the reply to the first call was lost
		must(b.Attempts().Permanent(ctx, id, last.Token, Refusal{Err: "550"}))(t)
	}
	require.Equal(t, []string{
		"1 1 refused 421 free", "2 1 refused 451", "3 2 unconfirmed EOF", "4 3 interrupted", "5 4 rejected 550",
	}, b.kept(id))

	sent := b.ticket("b2")
	must(b.Attempts().Accepted(ctx, sent, b.claim(sent).Token, "p"))(t)
	require.Empty(t, b.kept(sent))
}

func TestAnAttemptThatNobodyTakesOverIsKeptAsInterrupted(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	id := b.ticket("b1")
	b.claim(id)
	b.leaseRunsOut(id)
	require.Equal(t, Unknown, b.refusedClaim(id).Status)
	require.Equal(t, []string{"1 1 interrupted"}, b.kept(id))
}

func TestEachProviderOfOneClaimHasItsOwnAttempt(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtLeastOnce), t.Context()
	id := b.ticket("b1")
	r := b.claim(id)
	for range 2 { // the reply to the first call was lost
		must(b.Attempts().FailOver(ctx, id, r.Token, "backup", "451"))(t)
	}
	require.Equal(t, []string{"1 1 refused 451 free"}, b.kept(id))
	both := Refusal{Err: "451; at the backup: 452", Replies: [2]Reply{{"", "451"}, {"backup", "452"}}}
	must(b.Attempts().Transient(ctx, id, r.Token, both))(t)
	require.Equal(t, []string{"1 1 refused 451", "2 1 backup refused 452 free"}, b.kept(id))
}

func TestTheFirstAndTheLatestAttemptsAreKept(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("b1")
	for range 30 {
		b.refuse(id, Refusal{Err: "421", Free: true})
	}
	kept := b.kept(id)
	require.Len(t, kept, 20)
	require.Equal(t, []string{"5 1 refused 421 free", "16 1 refused 421 free"}, kept[4:6])
}

func TestErasureAndRetentionOfAnyReleaseCoverTheReplies(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id, other := b.ticket("b1"), b.ticket("b2")
	b.refuse(id, Refusal{Err: "451 anna"})
	b.refuse(other, Refusal{Err: "451 bob"})
	b.exec(`UPDATE notifications SET recipient = '', payload = '{}' WHERE id = $1`, id) // as erase and purge have always done
	require.Equal(t, []string{"1 1 refused"}, b.kept(id))
	require.Equal(t, []string{"1 1 refused 451 bob"}, b.kept(other))
	b.exec(`DELETE FROM notifications WHERE id = $1`, other)
	require.Empty(t, b.kept(other))
}
