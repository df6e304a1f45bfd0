package worker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
)

var errNoPostgres = errors.New("no Postgres")

// cutOffCampaign is a campaign whose database fails until it is repaired.
type cutOffCampaign struct {
	*campaign
	repaired atomic.Bool
	claimIDs []uuid.UUID // guarded by mu
}

func newCutOffCampaign(readers int) *cutOffCampaign {
	c := &cutOffCampaign{campaign: newCampaign(readers, always(0))}
	c.chunks.w.cfg.Store = c
	c.chunks.rows = func(context.Context, []uuid.UUID) ([]delivery.Row, error) { return nil, errNoPostgres }
	return c
}

func (c *cutOffCampaign) Claim(ctx context.Context, id, claimID uuid.UUID) (delivery.Claim, error) {
	c.mu.Lock()
	c.claimIDs = append(c.claimIDs, claimID)
	c.mu.Unlock()
	if !c.repaired.Load() {
		return delivery.Claim{}, errNoPostgres
	}
	return c.campaign.Claim(ctx, id, claimID)
}

func (c *cutOffCampaign) suspendAfterOutage() {
	time.Sleep(30 * time.Second)
	c.chunks.w.SetSuspended(true)
	time.Sleep(5 * time.Second)
}

func TestASuspendedLaneReturnsEachUnclaimedEmailOnce(t *testing.T) {
	for _, redelivered := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCutOffCampaign(10)
			var handlers sync.WaitGroup
			requeued := make(chan uuid.UUID, len(c.ids))
			for _, id := range c.ids {
				handlers.Go(func() {
					acked := false
					d := amqp.Delivery{Body: wakeup.OnlyID(id), Redelivered: redelivered}
					c.chunks.HandleOne(t.Context(), amqp.NewDelivery(d, func() error { acked = true; return nil }))
					if !acked {
						requeued <- id
					}
				})
			}
			c.suspendAfterOutage()
			require.Equal(t, redelivered, len(requeued) == 0, "only a first delivery may count against the delivery limit")
			returned := c.woken(t)
			for len(requeued) > 0 {
				returned = append(returned, <-requeued)
			}
			require.ElementsMatch(t, c.ids, returned)

			c.repaired.Store(true)
			c.chunks.w.SetSuspended(false)
			handlers.Wait()
			c.chunks.Handle(t.Context(), chunkOf(t, c.ids, func() {}))
			require.Empty(t, c.unsent(), "the lane works again")
		})
	}
}

func TestAnUnansweredClaimIsRepeatedAfterTheSuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCutOffCampaign(1)
		var handler sync.WaitGroup
		handler.Go(func() {
			c.chunks.HandleOne(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(c.ids[0])}, func() error { return nil }))
		})
		c.suspendAfterOutage()
		c.repaired.Store(true)
		time.Sleep(time.Minute)
		require.Equal(t, c.ids, c.unsent(), "it would overtake the bridge")
		c.chunks.w.SetSuspended(false)
		handler.Wait()
		require.Empty(t, c.unsent())
		require.Len(t, slices.Compact(c.claimIDs), 1, "the first claim may have been committed")
	})
}

func TestASuspendedLaneSplitsItsChunksWithoutPostgres(t *testing.T) {
	for _, failsInFilter := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCutOffCampaign(20)
			if failsInFilter {
				c.chunks.w.cfg.EndUnsendable = c.chunks.rows
			}
			var acked atomic.Bool
			var handler sync.WaitGroup
			d := chunkOf(t, c.ids, func() { acked.Store(true) })
			handler.Go(func() { c.chunks.Handle(t.Context(), d) })
			c.suspendAfterOutage()
			require.True(t, acked.Load())
			require.ElementsMatch(t, c.ids, c.woken(t))
			c.chunks.w.Stop()
			handler.Wait()
		})
	}
}
