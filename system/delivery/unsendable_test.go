package delivery

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"
)

func TestEndUnsendableReturnsEveryRowThatNeedsNoProvider(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	ctx := t.Context()
	expired := b.ticket("expired")
	sending := b.claim(b.ticket("sending")).ID
	unresolved := b.claim(b.ticket("unresolved"))
	must(b.Attempts().Ambiguous(ctx, unresolved.ID, unresolved.Token, "no reply"))(t)
	b.exec(`UPDATE notifications SET expires_at = now()`)
	sent := b.claim(b.ticket("sent"))
	must(b.Attempts().Accepted(ctx, sent.ID, sent.Token, "p"))(t)
	stopped := b.insert(offerTo("stopped", "anna@example.com"))[0].ID
	require.NoError(t, b.Campaigns().StopCampaign(ctx, "stopped"))
	ids := []uuid.UUID{expired, sending, unresolved.ID, sent.ID, stopped, b.ticket("live"), uuid.New()}

	for range 2 { // the first reply may be lost
		got := map[uuid.UUID]Status{}
		for _, r := range must(b.Attempts().EndUnsendable(ctx, ids))(t) {
			got[r.ID] = r.Status
		}
		require.Equal(t, map[uuid.UUID]Status{expired: Expired, unresolved.ID: Unknown, sent.ID: Sent, stopped: Cancelled}, got)
		require.Equal(t, 1, must(scalar[int](ctx, b.pool, `SELECT count(*) FROM outbox o WHERE o::text LIKE '%EmailFailed%'`))(t))
	}
}
