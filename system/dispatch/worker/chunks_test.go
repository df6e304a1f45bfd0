package worker

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

const campaignWorkers = 4

// campaign is the rows, the broker and the mail server of a marketing lane.
type campaign struct {
	Store  // nil: a test fails if it needs more than its methods below
	chunks *Chunks
	ids    []uuid.UUID
	takes  func(reader int) time.Duration

	mu            sync.Mutex
	rows          map[uuid.UUID]*delivery.Row
	copies        map[string]int
	sending, most int
	givenBack     []delivery.Refusal
	published     []amqp.Message
	brokerDown    bool
}

func newCampaign(readers int, takes func(reader int) time.Duration) *campaign {
	c := &campaign{takes: takes, rows: map[uuid.UUID]*delivery.Row{}, copies: map[string]int{}}
	for i := range readers {
		id := uuid.New()
		c.ids = append(c.ids, id)
		c.rows[id] = &delivery.Row{
			ID: id, Type: contract.Marketing, Channel: contract.Email, Status: delivery.Pending, Recipient: fmt.Sprintf("reader@%d", i),
		}
	}
	m, log, quick := metrics.New(), slog.New(slog.DiscardHandler), retry.Backoff{First: time.Millisecond, Max: time.Second}
	c.chunks = NewChunks(New(Config{
		Type: contract.Marketing, RetryDelays: delays, SlowSends: 2, Store: c, Providers: []Provider{{Sender: c}}, Alerts: c, StoreLate: true,
		Render:   func(delivery.Row) ([]byte, error) { return []byte("offer"), nil },
		Messages: wakeup.Publisher{Broker: c, Backoff: quick, Log: log}, Retry: retry.Retrier{Backoff: quick, Log: log}, Metrics: m, Log: log, Pause: quick,
	}), campaignWorkers, c.byIDs)
	return c
}

func always(d time.Duration) func(int) time.Duration { return func(int) time.Duration { return d } }

func (c *campaign) Claim(_ context.Context, id, _ uuid.UUID) (delivery.Claim, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := *c.rows[id]
	if r.Status != delivery.Pending {
		return delivery.Claim{Status: r.Status}, nil
	}
	c.rows[id].Status = delivery.Sending
	c.sending++
	c.most = max(c.most, c.sending)
	return delivery.Claim{Row: &r, LeaseLeft: 45 * time.Second}, nil
}

func (c *campaign) Accepted(_ context.Context, id uuid.UUID, _ int64, _ string) (delivery.Outcome, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rows[id].Status = delivery.Sent
	c.sending--
	return delivery.Outcome{Applied: true, Row: *c.rows[id]}, nil
}

func (c *campaign) Transient(_ context.Context, id uuid.UUID, _ int64, why delivery.Refusal) (delivery.Outcome, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rows[id].Status = delivery.Pending
	c.sending--
	c.givenBack = append(c.givenBack, why)
	return delivery.Outcome{Applied: true, Row: *c.rows[id], Wait: why.RetryAfter}, nil
}

func (*campaign) StoreRendered(_ context.Context, _ uuid.UUID, _ int64, mail []byte) ([]byte, error) {
	return mail, nil
}

func (*campaign) Extend(context.Context, uuid.UUID, int64) (time.Duration, error) {
	return 45 * time.Second, nil
}

func (c *campaign) byIDs(_ context.Context, ids []uuid.UUID) (rows []delivery.Row, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		if r := c.rows[id]; r != nil {
			rows = append(rows, *r)
		}
	}
	return rows, nil
}

func (c *campaign) Send(_ context.Context, m provider.Message, _ func() error) (string, error) {
	var reader int
	if _, err := fmt.Sscanf(m.To, "reader@%d", &reader); err != nil {
		return "", err
	}
	time.Sleep(c.takes(reader))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.copies[m.To]++
	return "id", nil
}

func (*campaign) Close() error { return nil }

func (*campaign) Raise(context.Context, ...alerts.Alert) error { return nil }

func (c *campaign) Publish(_ context.Context, messages []amqp.Message) []error {
	c.mu.Lock()
	defer c.mu.Unlock()
	errs := make([]error, len(messages))
	for i, m := range messages {
		if c.brokerDown {
			errs[i] = amqp.ErrUnconfirmed
		} else {
			c.published = append(c.published, m)
		}
	}
	return errs
}

// woken returns the rows that got a message of their own.
func (c *campaign) woken(t *testing.T) (ids []uuid.UUID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.published {
		require.Equal(t, contract.RoutingKey(contract.Marketing), m.RoutingKey)
		_, id, err := decode(m.Body)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	return ids
}

// unsent returns the rows that are not SENT.
func (c *campaign) unsent() (ids []uuid.UUID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range c.ids {
		if c.rows[id].Status != delivery.Sent {
			ids = append(ids, id)
		}
	}
	return ids
}

func chunkOf(t *testing.T, ids []uuid.UUID, ack func()) *amqp.Delivery {
	body, err := json.Marshal(map[string]any{"notificationIds": ids})
	require.NoError(t, err)
	return amqp.NewDelivery(amqp.Delivery{Body: body}, func() error { ack(); return nil })
}

func TestChunksAndSingleMessagesShareTheWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(220, always(10*time.Millisecond))
		var handlers sync.WaitGroup
		var acks atomic.Int32
		for _, part := range [][]uuid.UUID{c.ids[:100], c.ids[100:200]} {
			d := chunkOf(t, part, func() {
				acks.Add(1)
				for _, id := range c.unsent() {
					require.NotContains(t, part, id, "the chunk was acked before this row had its outcome")
				}
			})
			handlers.Go(func() { c.chunks.Handle(t.Context(), d) })
		}
		for _, id := range c.ids[200:] {
			d := amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(id)}, func() error { acks.Add(1); return nil })
			handlers.Go(func() { c.chunks.HandleOne(t.Context(), d) })
		}
		handlers.Wait()
		require.EqualValues(t, 22, acks.Load())
		require.Len(t, c.copies, 220)
		require.Equal(t, 2*campaignWorkers, c.most, "so many emails are UNKNOWN after a kill")
		require.Empty(t, c.published)
	})
}

// stop lets the store cancel these rows, as if their campaign were stopped.
func (c *campaign) stop(stopped []uuid.UUID) {
	c.chunks.w.cfg.EndUnsendable = func(_ context.Context, ids []uuid.UUID) (settled []delivery.Row, _ error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, id := range ids {
			if slices.Contains(stopped, id) {
				c.rows[id].Status = delivery.Cancelled
				settled = append(settled, *c.rows[id])
			}
		}
		return settled, nil
	}
}

func TestEmailsThatNeedNoSendingDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(300, always(0))
		stopped := c.ids[:150]
		c.stop(stopped)
		for _, id := range c.ids[150:250] {
			c.rows[id].Status = delivery.Sent
		}
		tokens := &countedTokens{}
		c.chunks.w.cfg.Limit = tokens
		var acks atomic.Int32
		c.chunks.Handle(t.Context(), chunkOf(t, stopped[:100], func() { acks.Add(1) }))
		for _, id := range stopped[100:] {
			c.chunks.HandleOne(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: wakeup.OnlyID(id)}, func() error { acks.Add(1); return nil }))
		}
		require.EqualValues(t, 51, acks.Load())
		require.Zero(t, tokens.Load(), "a stopped campaign asks for no token")

		c.chunks.Handle(t.Context(), chunkOf(t, c.ids[140:], func() { acks.Add(1) }))
		require.EqualValues(t, 52, acks.Load())
		require.Equal(t, stopped, c.unsent())
		require.Len(t, c.copies, 50)
		require.Empty(t, c.published, "no email behind them is postponed")
	})
}

type countedTokens struct{ atomic.Int32 }

func (c *countedTokens) Wait(context.Context) error {
	c.Add(1)
	return nil
}

func (*countedTokens) Return() {}

func TestChunkThatComesAgainIsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(7, always(0))
		for i, s := range []delivery.Status{delivery.Sent, delivery.Cancelled, delivery.Sending, delivery.Dead, delivery.Unknown, delivery.Pending} {
			c.rows[c.ids[i]].Status = s
		}
		delete(c.rows, c.ids[6])
		var woken []uuid.UUID
		d := chunkOf(t, c.ids, func() { woken = c.woken(t) })
		d.Redelivered = true
		c.chunks.Handle(t.Context(), d)
		require.Equal(t, c.ids[2:6], woken)
		require.Empty(t, c.copies)
	})
}

func TestChunkStaysWhileItsMessagesAreNotConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(20, always(0))
		c.brokerDown = true
		d := chunkOf(t, c.ids, func() { t.Error("acked") })
		d.DeliveryCount = 1
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		c.chunks.Handle(ctx, d)
	})
}

func TestSlowEmailsDoNotKeepTheirChunk(t *testing.T) {
	for name, test := range map[string]struct {
		takes   func(int) time.Duration
		ackedIn time.Duration
	}{
		"one is slow": {func(reader int) time.Duration { return time.Duration(max(0, 1-reader)) * 9 * time.Minute }, time.Second},
		"all are":     {always(time.Minute), keepChunk},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCampaign(100, test.takes)
				began, acked, left := time.Now(), time.Duration(0), time.Duration(0)
				d := chunkOf(t, c.ids, func() {
					acked = time.Since(began)
					require.NotEmpty(t, c.unsent())
					require.Equal(t, c.unsent(), c.woken(t), "each unfinished row has a message before the ack")
				})
				d.OnLeavePlace(func() { left = time.Since(began) })
				c.chunks.Handle(t.Context(), d)
				require.InDelta(t, test.ackedIn, acked, float64(atOnce), "an email that was claimed ahead of it is due again at once")
				require.Equal(t, acked, left)
				require.Zero(t, c.sending, "the drain waits for the handler, and the handler for its emails")
			})
		})
	}
}

func TestStopFinishesWhatHasBegunAndKeepsTheChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCampaign(100, always(100*time.Millisecond))
		time.AfterFunc(250*time.Millisecond, c.chunks.w.Stop)
		c.chunks.Handle(t.Context(), chunkOf(t, c.ids, func() { t.Error("acked") }))
		require.Zero(t, c.sending)
		require.Len(t, c.copies, 2+2+3, "three rounds of a campaign that starts slowly")
		require.Len(t, c.unsent(), 100-len(c.copies))
	})
}

func TestUnreadableChunkBecomesADeadLetter(t *testing.T) {
	tooMany, err := json.Marshal(map[string]any{"notificationIds": make([]uuid.UUID, contract.MaxChunk+1)})
	require.NoError(t, err)
	for _, body := range []string{`[`, `{}`, `{"notificationIds":["7"]}`, string(tooMany)} {
		c, acked := newCampaign(0, nil), false
		c.chunks.Handle(t.Context(), amqp.NewDelivery(amqp.Delivery{Body: []byte(body)}, func() error { acked = true; return nil }))
		require.True(t, acked, body)
		require.Len(t, c.published, 1)
		require.Equal(t, contract.ExchangeDLQ, c.published[0].Exchange)
	}
}
