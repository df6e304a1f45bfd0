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
	cfg.EndUnsendable = func(ctx context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
		e.filters.Add(1)
		e.expire(ids...)
		rows, err := e.byIDs(ctx, ids) // like the store, it also returns what was settled before
		return slices.DeleteFunc(rows, func(r delivery.Row) bool { return !r.Status.Settled() }), err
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

// noTokens is a lane that gets no permit, as under a daily quota that is used up.
type noTokens struct{}

func (noTokens) Wait(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (noTokens) Return() {}

func TestAStoppedCampaignEndsWithoutAPermit(t *testing.T) {
	// After keepChunk, the emails that wait have outlived their chunk.
	for _, stopsAfter := range []time.Duration{5 * time.Second, 2 * keepChunk} {
		synctest.Test(t, func(t *testing.T) {
			c := newCampaign(6, always(0))
			w := c.chunks.w
			w.cfg.Limit = noTokens{}
			c.stop(c.ids[:5])
			endStopped := w.cfg.EndUnsendable
			stoppedAt := time.Now().Add(stopsAfter)
			w.cfg.EndUnsendable = func(ctx context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
				if time.Now().Before(stoppedAt) {
					return nil, nil
				}
				return endStopped(ctx, ids)
			}
			var handlers sync.WaitGroup
			defer handlers.Wait()
			defer w.Stop()
			handlers.Go(func() { c.chunks.Handle(t.Context(), chunkOf(t, c.ids, func() {})) })
			time.Sleep(stopsAfter + 3*time.Second)
			rows, err := c.byIDs(t.Context(), c.ids)
			require.NoError(t, err)
			for _, row := range rows[:5] {
				require.Equal(t, delivery.Cancelled, row.Status)
			}
			require.Equal(t, delivery.Pending, rows[5].Status, "it belongs to another campaign")
		})
	}
}

func TestAnEmailThatExpiresInItsLaneEndsWithoutAPermit(t *testing.T) {
	for _, lane := range []contract.MailType{contract.TicketConfirmation, contract.Urgent, contract.Marketing} {
		synctest.Test(t, func(t *testing.T) {
			const waits = time.Minute
			e := newExpiring(30, waits)
			cfg := e.chunks.w.cfg
			cfg.Type = lane
			cfg.Limit = noTokens{}
			w := New(cfg)
			var handlers sync.WaitGroup
			defer handlers.Wait()
			defer w.Stop()
			var acks atomic.Int32
			ack := func() error {
				assert.Positive(t, e.alerts.Load(), "the alert comes first")
				acks.Add(1)
				return nil
			}
			for _, id := range e.ids {
				handlers.Go(func() { w.Handle(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(id)}, ack)) })
			}
			synctest.Wait()
			e.filters.Store(0)
			time.Sleep(waits - time.Millisecond)
			require.Zero(t, acks.Load(), lane)
			require.LessOrEqual(t, int(e.filters.Load()), 60, "the emails of a lane share one statement a second")
			time.Sleep(3 * time.Second)
			require.EqualValues(t, 30, acks.Load(), lane)
			require.Zero(t, e.lateClaims.Load(), lane)
		})
	}
}

func TestAWaitingEmailKeepsItsMessageUnlessItsRowIsStillSettled(t *testing.T) {
	for name, first := range map[string]error{"the row is replayed at once": nil, "the statement fails": errors.New("away")} {
		synctest.Test(t, func(t *testing.T) {
			c := newCampaign(1, always(0))
			cfg := c.chunks.w.cfg
			cfg.Limit = NewBucket(0.1, 1)
			require.NoError(t, cfg.Limit.Wait(t.Context())) // the next token comes in 10 s
			var calls int
			cfg.EndUnsendable = func(_ context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
				calls++
				if calls != 2 { // the first call comes before the wait
					return nil, nil
				}
				return []delivery.Row{{ID: ids[0], Status: delivery.Dead}}, first
			}
			New(cfg).Handle(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(c.ids[0])}, func() error { return nil }))
			require.Greater(t, calls, 2, name)
			require.Empty(t, c.unsent(), name)
		})
	}
}
