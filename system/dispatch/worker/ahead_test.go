package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/scheduler"
)

func TestALaneWithARateLimitClaimsAQuarterAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(200, always(100*time.Millisecond))
		cfg := c.chunks.w.cfg
		cfg.Limit = NewBucket(500, campaignWorkers)
		NewChunks(New(cfg), campaignWorkers, c.byIDs).Handle(t.Context(), chunkOf(t, c.ids, func() {}))
		require.Len(t, c.copies, 200)
		require.Equal(t, campaignWorkers*5/4, c.most, "so many emails are UNKNOWN after a kill")
	})
}

func TestAnEmailThatIsClaimedAheadGivesItsClaimBackWithoutACost(t *testing.T) {
	const slowReader = 50
	for name, test := range map[string]struct {
		interrupt func(*Worker)
		reason    scheduler.Reason
		recalls   int
		dueAfter  time.Duration
	}{
		"behind a slow reply": {func(*Worker) {}, scheduler.HolderSlow, 1, atOnce},
		"at a stop":           {func(w *Worker) { w.Stop() }, scheduler.LaneStopped, campaignWorkers, -time.Hour},
		"at a suspension":     {func(w *Worker) { w.SetSuspended(true) }, scheduler.LanePaused, campaignWorkers, atOnce},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCampaign(100, func(reader int) time.Duration {
					if reader == slowReader {
						return 2 * time.Second
					}
					return 100 * time.Millisecond
				})
				for _, row := range c.rows {
					row.ChangedAt = row.CreatedAt.Add(time.Hour)
				}
				time.AfterFunc(1050*time.Millisecond, func() { test.interrupt(c.chunks.w) })
				c.chunks.Handle(t.Context(), chunkOf(t, c.ids, func() {}))
				require.Zero(t, c.sending)
				require.Len(t, c.givenBack, test.recalls)
				for _, why := range c.givenBack {
					require.True(t, why.Free)
					require.Equal(t, test.dueAfter, why.RetryAfter)
					require.Contains(t, why.Err, test.reason)
				}
				require.Len(t, c.unsent(), 100-len(c.copies))
				for recipient, copies := range c.copies {
					require.Equal(t, 1, copies, recipient)
				}
			})
		})
	}
}
