package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery/migrations"
)

const retention = 8 * 24 * time.Hour

// nineDaysPass dates everything back, and runs the retention.
func (b bench) nineDaysPass() {
	b.exec(`UPDATE notifications SET changed_at = changed_at - interval '9 days';
UPDATE cancelled_bookings SET cancelled_at = cancelled_at - interval '9 days'`)
	must(b.Sweeps().DeleteFinished(b.t.Context(), retention, 100))(b.t)
}

func (b bench) offer(campaign, to string) Row {
	row := offerTo(campaign, to)
	must(b.Intake().Insert(b.t.Context(), []NewRow{row}))(b.t)
	return must(b.ByKey(b.t.Context(), row.DedupeKey))(b.t)
}

func TestACancellationOutlivesTheRetention(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	b.cancel("b1", 1)
	b.nineDaysPass()
	b.exec(`DELETE FROM cancelled_bookings`) // as the retention of an earlier release does
	require.Zero(t, b.number(`SELECT count(*) FROM notifications`))

	require.Equal(t, Cancelled, b.request(reminder("late", "b1", 0)).Row.Status)
	require.Equal(t, Cancelled, b.refusedClaim(b.ticket("b1")).Status, "a confirmation that is read again")

	reopened := b.request(reminder("reopened", "b1", 2)).Row
	b.exec(`UPDATE notifications SET send_after = now(), next_attempt_at = now() WHERE id = $1`, reopened.ID)
	b.send(reopened)
	second := ticket("b1")
	second.DedupeKey = contract.TicketKey("b1", 2)
	second.EventID = "reopening"
	second.Generation = 2
	b.claim(must(b.Intake().InsertUnlessCancelled(t.Context(), []NewRow{second}))(t)[0].ID)
}

func TestACampaignGetsNoRowOnceAnyOfItsRowsWasDeleted(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	b.send(b.offer("spring", "anna@example.test"))
	b.offer("spring", "waits@example.test")
	b.offer("summer", "waits@example.test")
	b.nineDaysPass()

	for _, to := range []string{"anna@example.test", "new@example.test"} {
		_, err := b.Intake().Insert(t.Context(), []NewRow{offerTo("spring", to)})
		require.ErrorIs(t, err, ErrCampaignPurged)
	}
	state := must(b.Campaigns().Campaign(t.Context(), "spring"))(t)
	require.True(t, state.Purged)
	require.EqualValues(t, 1, state.Total)
	b.send(must(b.ByKey(t.Context(), offerTo("spring", "waits@example.test").DedupeKey))(t))

	require.False(t, must(b.Campaigns().CampaignPurged(t.Context(), "summer"))(t), "it is as old, and has all its rows")
	b.offer("summer", "new@example.test")
}

func TestTheMigrationFindsCampaignsThatHaveLostRowsBefore(t *testing.T) {
	t.Parallel()
	const beforePurgedCampaigns = 37
	for name, c := range map[string]struct {
		deadFor, oldestSent string
		purged              bool
	}{
		"the retention has passed its dead email": {"9 days", "7 days", true},
		"the retention is longer":                 {"9 days", "20 days", false},
		"it is young":                             {"2 days", "1 day", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t, AtLeastOnce)
			b.offer("spring", "dead@example.test")
			b.send(b.offer("summer", "anna@example.test"))
			b.migrateDownTo(beforePurgedCampaigns)
			b.exec(`UPDATE notifications SET status = 'DEAD', changed_at = now() - $1::text::interval WHERE campaign_id = 'spring'`, c.deadFor)
			b.exec(`UPDATE notifications SET changed_at = now() - $1::text::interval WHERE campaign_id = 'summer'`, c.oldestSent)
			b.exec(`INSERT INTO unsigned_campaigns VALUES ('summer'), ('winter')`)
			require.NoError(t, migrations.Up(t.Context(), b.pool))
			for campaign, purged := range map[string]bool{"spring": c.purged, "summer": false, "winter": true} {
				require.Equal(t, purged, must(b.Campaigns().CampaignPurged(t.Context(), campaign))(t), campaign)
			}
		})
	}
}
