package monolith

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
	"mailproof/system/send"
)

func TestTheListenerLeavesAServerThatHasBecomeReadOnly(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	conn, err := pgx.Connect(t.Context(), s.db)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	l := &listener{conn: conn, timeout: time.Minute}
	_, err = l.rest(t.Context())
	require.NoError(t, err, "silence alone is no failure")
	_, err = conn.Exec(t.Context(), "SET default_transaction_read_only = on")
	require.NoError(t, err)
	_, err = l.rest(t.Context())
	require.ErrorIs(t, err, pgsession.ErrReadOnly)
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

// awaitRest returns when commits notify.
func (s *shop) awaitRest() {
	s.t.Helper()
	s.eventually("a listener has the lock", func() bool {
		return one[bool](s, `SELECT count(*) = 1 FROM pg_locks l JOIN pg_database d ON d.oid = l.database
			WHERE d.datname = current_database() AND l.locktype = 'advisory' AND l.classid = 2002873189 AND l.mode = 'ExclusiveLock'`)
	})
}

func TestACommitNotifiesOnlyWhileAListenerRests(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	notifications := s.listening()
	s.send(reset("ann"))
	require.Zero(t, notifications())

	resting := &listener{conn: s.begin().Conn(), timeout: time.Minute}
	_, err := resting.takeLock(t.Context())
	require.NoError(t, err)
	s.send(reset("bob"), reset("cat"))
	require.Equal(t, 1, notifications())
	s.send(reminder("dan", time.Hour))
	require.Zero(t, notifications(), "a reminder needs no wake-up")

	peer := &listener{conn: s.begin().Conn(), timeout: time.Minute}
	commitsNotify, err := peer.takeLock(t.Context())
	require.NoError(t, err)
	require.True(t, commitsNotify)
	require.False(t, peer.hasLock)
}

// The first transaction has decided not to notify, and is not committed. The second is rolled back.
func TestACommitThatDoesNotNotifyIsFound(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "POLL": "1h"})
	var open []pgx.Tx
	for _, key := range []string{"silent", "undone"} {
		tx := s.begin()
		require.NoError(t, send.Request(t.Context(), tx, reset(key)))
		_, err := tx.Exec(t.Context(), `SET CONSTRAINTS ALL IMMEDIATE`) // as the commit begins
		require.NoError(t, err)
		open = append(open, tx)
	}
	s.run().awaitListening()
	s.sendAnother()
	require.NoError(t, open[1].Rollback(t.Context()))
	// Only a poll finds an email that was due over 2 s before its commit: see [delivery.Cursor]. The service may have
	// taken that long to start, so the email becomes due now.
	_, err := open[0].Exec(t.Context(), `UPDATE notifications SET next_attempt_at = clock_timestamp() WHERE dedupe_key = 'request:silent'`)
	require.NoError(t, err)
	s.commit(open[0])
	s.awaitState("request:silent", "SENT")

	s.awaitRest()
	s.sendAnother()
}
