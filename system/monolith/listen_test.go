package monolith

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
)

func TestTheListenerLeavesAServerThatHasBecomeReadOnly(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	conn, err := pgx.Connect(t.Context(), s.db)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	require.NoError(t, s.awaitNotification(t.Context(), conn, time.Millisecond), "silence alone is no failure")
	_, err = conn.Exec(t.Context(), "SET default_transaction_read_only = on")
	require.NoError(t, err)
	require.ErrorIs(t, s.awaitNotification(t.Context(), conn, time.Millisecond), pgsession.ErrReadOnly)
}

func TestAPollFindsTheEmailOfALongTransaction(t *testing.T) {
	t.Parallel()
	s := startShop(t, nil)
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
	s.exec(`ALTER TABLE notifications ALTER created_at SET DEFAULT now() - interval '1 hour'`)
	s.order("o2", "ben")
	s.awaitEmail("o2", "sent")
}
