package monolith

import (
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/monolith/polling"
)

func (s *shop) emailIDs() []uuid.UUID {
	return one[[]uuid.UUID](s, `SELECT array_agg(id ORDER BY created_at) FROM notifications`)
}

// peerReserves reserves rows for an hour, as another process with a session of its own.
func (s *shop) peerReserves(ids []uuid.UUID) *pgx.Conn {
	peer, err := pgx.Connect(s.t.Context(), s.db)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = peer.PgConn().Conn().Close() })
	_, err = peer.Exec(s.t.Context(), reserveSQL, uuid.New(), ids, len(ids), time.Hour)
	require.NoError(s.t, err)
	return peer
}

func TestReservationTakesTheFirstFreeRowsOfEachType(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	s.placeMany(9)
	ids := s.emailIDs()
	s.peerReserves(ids[:1])
	_, err := s.Cancel(t.Context(), "o1")
	require.NoError(t, err)
	_, _, err = s.exchange(t.Context(), nil, []uuid.UUID{ids[2], ids[5]})
	require.NoError(t, err)
	s.exec(`UPDATE notifications SET expires_at = now() WHERE booking_id = 'o3'`)
	s.exec(`UPDATE notifications SET next_attempt_at = now() + interval '1 hour' WHERE booking_id = 'o4'`)
	s.exec(`UPDATE notifications SET locked_until = now() WHERE booking_id = 'o5'`)
	s.exec(`UPDATE notifications SET type = 'URGENT' WHERE booking_id = 'o8'`)

	for range 2 { // its own reservation is no conflict
		conflicts, err := s.reserve(t.Context(), polling.Reservation{Window: ids, Limit: 2, TTL: time.Hour})
		require.NoError(t, err)
		require.Equal(t, ids[:1], conflicts.Reserved)
		require.ElementsMatch(t, ids[:5], conflicts.Stale)
	}
	own := one[[]uuid.UUID](s, `SELECT ids FROM email_reservations WHERE process = $1`, s.process)
	require.ElementsMatch(t, []uuid.UUID{ids[5], ids[6], ids[8]}, own)
}

func TestNoRowWaitsForAProcessThatIsGone(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*shop, *pgx.Conn){
		"killed": func(_ *shop, peer *pgx.Conn) { _ = peer.PgConn().Conn().Close() },
		"frozen": func(s *shop, _ *pgx.Conn) { s.exec(`UPDATE email_reservations SET expires_at = now()`) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, map[string]string{"WORKERS": "1", "SLOW_SENDS": "1", "PROVIDER_RATE": "20"})
			s.placeMany(25)
			peer := s.peerReserves(s.emailIDs()[20:24])
			s.run()
			s.awaitState("ticket:o24", "SENT")
			s.awaitState("ticket:o23", "PENDING")
			require.Equal(t, 2, one[int](s, `SELECT count(*) FROM email_reservations`), "a process that sends reserves too")
			end(s, peer)
			s.eventually("all are sent", func() bool { return s.mail.Totals().Stored == 25 })
		})
	}
}
