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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
)

// expiring is a campaign whose waiting emails expire at a time.
type expiring struct {
	*campaign
	at                          time.Time
	lateClaims, filters, alerts atomic.Int32
}

func newExpiring(readers int, after time.Duration) *expiring {
	e := &expiring{campaign: newCampaign(readers, always(100*time.Millisecond)), at: time.Now().Add(after)}
	cfg := &e.chunks.w.cfg
	cfg.Store = e
	cfg.Alerts = e
	cfg.EndUnsendable = func(_ context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
		e.filters.Add(1)
		return e.expire(ids...), nil
	}
	return e
}

func (e *expiring) expire(ids ...uuid.UUID) (expired []delivery.Row) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range ids {
		if r := e.rows[id]; r.Status == delivery.Pending && !time.Now().Before(e.at) {
			r.Status = delivery.Expired
			r.CampaignID = new("spring")
			expired = append(expired, *r)
		}
	}
	return expired
}

func (e *expiring) Claim(ctx context.Context, id, claimID uuid.UUID) (delivery.Claim, error) {
	if len(e.expire(id)) > 0 {
		e.lateClaims.Add(1)
		time.Sleep(100 * time.Millisecond) // stands for its token
	}
	return e.campaign.Claim(ctx, id, claimID)
}

func (e *expiring) Get(ctx context.Context, id uuid.UUID) (delivery.Row, error) {
	rows, err := e.byIDs(ctx, []uuid.UUID{id})
	return rows[0], err
}

func (e *expiring) Raise(context.Context, ...alerts.Alert) error {
	e.alerts.Add(1)
	return nil
}

func TestAnExpiredChunkGetsOneAlertBeforeItsAckAndNoClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(100, 0)
		var alertsAtAck int32
		e.chunks.Handle(t.Context(), chunkOf(t, e.ids, func() { alertsAtAck = e.alerts.Load() }))
		require.EqualValues(t, 1, alertsAtAck)
		require.Zero(t, e.lateClaims.Load())
		require.Empty(t, e.published)
	})
}

func TestChunksThatExpireWhileTheyWaitLeaveAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(500, 1500*time.Millisecond)
		var handlers sync.WaitGroup
		var acks atomic.Int32
		for ids := range slices.Chunk(e.ids, 100) {
			handlers.Go(func() { e.chunks.Handle(t.Context(), chunkOf(t, ids, func() { acks.Add(1) })) })
		}
		synctest.Wait()
		assert.Subset(t, e.chunks.w.Unacked(0), e.ids, "the sweeper must not take them for lost")
		handlers.Wait()
		require.Less(t, time.Since(e.at), 2*refilterAfter)
		require.EqualValues(t, 5, acks.Load())
		require.Empty(t, e.expire(e.ids...), "rows still wait")
		require.Empty(t, e.published)
		require.Empty(t, e.chunks.w.Unacked(0))
	})
}

func TestOtherLanesFilterOnceTheyMeetARowThatNeedsNoProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newExpiring(30, time.Minute)
		cfg := e.chunks.w.cfg
		cfg.Type = contract.Urgent
		w := New(cfg)
		handle := func(ids []uuid.UUID) {
			for _, id := range ids {
				w.Handle(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(id)}, func() error { return nil }))
			}
		}
		handle(e.ids[:10])
		require.Zero(t, e.filters.Load(), "an ordinary email costs no further statement")
		time.Sleep(time.Minute)
		handle(e.ids[10:])
		require.EqualValues(t, 1, e.lateClaims.Load())
		require.EqualValues(t, 20, e.alerts.Load())
	})
}

func TestAnErrorOfTheFilterLosesNoEmail(t *testing.T) {
	for name, failures := range map[string]int{"once": 1, "always": 1000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCampaign(10, always(0))
				cfg := c.chunks.w.cfg
				cfg.Works = func(context.Context) error { return nil }
				cfg.EndUnsendable = func(context.Context, []uuid.UUID) ([]delivery.Row, error) {
					if failures == 0 {
						return nil, nil
					}
					failures--
					return nil, errors.New("damaged")
				}
				NewChunks(New(cfg), campaignWorkers, c.byIDs).Handle(t.Context(), chunkOf(t, c.ids, func() {}))
				require.Empty(t, c.unsent())
			})
		})
	}
}
