package outbox

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestTheRelayListensToWritersOfBothReleases(t *testing.T) {
	t.Parallel()
	cfg := fast(servers.NewDatabase(t), "", "r").withDefaults()
	s, err := openSession(t.Context(), &cfg)
	require.NoError(t, err)
	defer s.close()
	require.NoError(t, s.listen(t.Context()))
	rows, err := s.conn.Query(t.Context(), `SELECT pg_listening_channels()`)
	require.NoError(t, err)
	channels, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"outbox_doorbell", "outbox_event"}, channels)
}
