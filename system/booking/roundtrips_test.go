package booking

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/testkit/roundtrips"
)

// BEGIN with the lock, both writes, and COMMIT.
func TestConfirmationCostsThreeRoundTrips(t *testing.T) {
	t.Parallel()
	pool, trips := roundtrips.Pool(t, servers.NewDatabase(t))
	service := NewService(pool, ServiceConfig{})
	confirm := func(id string) int {
		_, _, err := service.Create(t.Context(), request(id))
		require.NoError(t, err)
		before := trips.Count()
		_, changed, err := service.Transition(t.Context(), Confirm, id, 0)
		require.NoError(t, err)
		require.True(t, changed)
		return trips.Count() - before
	}
	confirm("first") // it prepares the statements
	require.Equal(t, 3, confirm("b1"))
}

// BEGIN and the lock can fail together, and the transaction must still give its connection back.
func TestFailedLockReleasesTheConnection(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, _, err := f.service.Transition(t.Context(), Confirm, "absent", 0)
	require.ErrorIs(t, err, ErrNotFound)
	require.Zero(t, f.pool.Stat().AcquiredConns())

	_, err = f.pool.Exec(t.Context(), `ALTER TABLE bookings RENAME TO away`)
	require.NoError(t, err)
	for _, statement := range []string{"prepared", "not prepared"} {
		_, _, err = f.service.Transition(t.Context(), Confirm, "absent", 0)
		require.ErrorContains(t, err, `relation "bookings" does not exist`, statement)
		require.NotErrorIs(t, err, ErrOutcomeUnknown, statement)
		require.Zero(t, f.pool.Stat().AcquiredConns(), statement)
	}

	f.pool.Close()
	_, _, err = f.service.Transition(t.Context(), Confirm, "absent", 0)
	require.ErrorContains(t, err, "closed pool")
}

func TestMailEventsOfDifferentEmailsShareOneStatement(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	events := []contract.MailEvent{mailEvent("b1", 1, contract.EmailCancelled), mailEvent("b2", 3, contract.EmailSent), mailEvent("b3", 3, contract.EmailFailed)}
	require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), append(events, events...)))
	var rows, statements int
	require.NoError(t, f.pool.QueryRow(t.Context(), `SELECT count(*), count(DISTINCT xmin || ' ' || cmin) FROM booking_mails`).Scan(&rows, &statements))
	require.Equal(t, []int{3, 1}, []int{rows, statements})
}
