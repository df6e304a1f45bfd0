package delivery

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestReplayWritesOneEvent(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	id := b.ticket("1")
	must(b.Attempts().Permanent(t.Context(), id, b.claim(id).Token, Refusal{Err: "550"}))(t)
	row := must(b.Resends().Replay(t.Context(), id, 1))(t).Row
	require.False(t, must(b.Resends().Replay(t.Context(), id, 1))(t).Applied)
	must(b.Attempts().Permanent(t.Context(), id, b.claim(id).Token, Refusal{Err: "550"}))(t)

	events := b.events()
	require.Len(t, events, 3)
	for i, replayed := range []bool{false, true, false} {
		require.Equal(t, replayed, events[i].Replayed)
	}
	require.Equal(t, row.Version, events[1].Version)
	require.Less(t, events[0].Version, events[1].Version)
	require.True(t, must(b.Rows().MailEventsOf(t.Context(), row))(t)[1].Replayed)
}

func TestOnlyTheSendingThatAsksForItHasTheNote(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("1")
	key := must(b.Get(t.Context(), id))(t).DedupeKey
	for _, note := range []bool{true, false} {
		must(b.Attempts().Accepted(t.Context(), id, b.claim(id).Token, "p"))(t)
		require.NoError(t, pgx.BeginFunc(t.Context(), b.pool, func(tx pgx.Tx) error {
			row, err := b.On(tx).Resends().SendCopy(t.Context(), key, Copy{Note: note})
			id = row.ID
			return err
		}))
	}
	rows := must(b.Rows().Sendings(t.Context(), key+":resend:2"))(t)
	require.Len(t, rows, 3)
	for i, note := range []bool{false, true, false} {
		require.Equal(t, note, rows[i].HasResendNote(), rows[i].DedupeKey)
	}
}
