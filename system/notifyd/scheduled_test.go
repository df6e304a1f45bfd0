package notifyd

import (
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func (s bridged) releasedKeys(t *testing.T, dueBy time.Time) (keys []string) {
	t.Helper()
	rows, err := s.store.Sweeps().ScheduledBy(t.Context(), contract.Transactional, 10, dueBy)
	require.NoError(t, err)
	for _, r := range rows {
		keys = append(keys, r.DedupeKey)
	}
	return keys
}

func TestOnlyARequestThatWasMadeBeforeItsTimeWaitsForTheEvents(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	hourAgo := time.Now().Add(-time.Hour)
	request := func(key string, madeAt time.Time, sendAfter *time.Time) contract.RequestEvent {
		e := requestEvent(key, "")
		e.OccurredAt = madeAt
		e.Notification.SendAfter = sendAfter
		return e
	}
	require.NoError(t, s.poll(recordsOf(t,
		request("at-once", hourAgo, nil),
		request("past-when-made", hourAgo.Add(time.Minute), &hourAgo),
		request("past-when-stored", hourAgo.Add(-time.Minute), &hourAgo),
		request("made-at-an-unknown-time", time.Time{}, &hourAgo),
		request("of-an-earlier-release", hourAgo, &nextWeek),
		request("not-due", hourAgo, &nextWeek),
	)...))
	_, err := s.pool.Exec(t.Context(), `UPDATE notifications SET scheduled = DEFAULT, send_after = now() WHERE dedupe_key = 'request:of-an-earlier-release'`)
	require.NoError(t, err)

	require.ElementsMatch(t, []string{"request:at-once", "request:past-when-made"}, s.releasedKeys(t, time.Time{}))
	newest, err := s.store.Sweeps().NewestDue(t.Context(), []contract.MailType{contract.TicketConfirmation, contract.Transactional})
	require.NoError(t, err)
	_, err = s.pool.Exec(t.Context(), `UPDATE notifications SET published_at = now() WHERE rescued_at IS NOT NULL`)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"request:past-when-stored", "request:made-at-an-unknown-time"}, s.releasedKeys(t, newest.Add(-time.Microsecond)))
	require.Contains(t, s.releasedKeys(t, newest), "request:of-an-earlier-release")

	_, err = s.pool.Exec(t.Context(), `UPDATE notifications SET published_at = now() WHERE rescued_at IS NOT NULL`)
	require.NoError(t, err)
	newest, err = s.store.Sweeps().NewestDue(t.Context(), []contract.MailType{contract.Transactional})
	require.NoError(t, err)
	require.Zero(t, newest)
}

func TestTheEndOfAHoldPublishesNoFirstMessageOfAScheduledEmail(t *testing.T) {
	t.Parallel()
	s := newBridged(t)
	reminder := requestEvent("reminder", "b")
	reminder.Notification.SendAfter = &nextWeek
	require.NoError(t, s.poll(recordsOf(t, reminder)...))
	_, err := s.pool.Exec(t.Context(), `UPDATE notifications SET send_after = now(), next_attempt_at = now()`)
	require.NoError(t, err)
	row, err := s.store.ByKey(t.Context(), "request:reminder")
	require.NoError(t, err)
	ids := []uuid.UUID{row.ID}

	require.NoError(t, s.intake().parked().wake(t.Context(), ids))
	require.Zero(t, s.published())
	require.NoError(t, s.store.Intake().MarkPublished(t.Context(), ids))
	require.NoError(t, s.intake().parked().wake(t.Context(), ids))
	require.Equal(t, 1, s.published())
}
