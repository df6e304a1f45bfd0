package budget

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/metrics"
	"mailproof/system/provider"
)

func bubble(t *testing.T, f func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f(t)
		time.Sleep(time.Minute) // the last events are stored
	})
}

// request makes one request, and returns false if it got no permit within limit.
func request(b *Budget, class Class, limit time.Duration, r Reply) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	permit, err := b.TakeAfter(ctx, class, 0)
	if err == nil {
		permit.Done(r)
	}
	return err == nil
}

var ok = Reply{Result: provider.Accepted}

func TestWithoutALimitNothingWaitsOrIsStored(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, began := newMemory(), time.Now()
		b := New(Config{Store: store})
		for range 10_000 {
			require.True(t, request(b, Marketing, time.Hour, ok))
		}
		require.Zero(t, time.Since(began))
		require.Zero(t, store.calls)
	})
}

func TestRetryAfterHoldsEveryLaneAndProcess(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{7 * time.Second: 7 * time.Second, 24 * time.Hour: time.Minute} {
		t.Run(asked.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				cfg := Config{Store: newMemory(), Limits: Limits{Rate: 100}}
				one, other := New(cfg), New(cfg)
				request(one, Marketing, time.Hour, Reply{Result: provider.Throttled, RetryAfter: asked})
				time.Sleep(10 * time.Millisecond)
				require.False(t, request(other, Ticket, want-time.Second, ok))
				require.True(t, request(other, Ticket, 1100*time.Millisecond, ok))
			})
		})
	}
}

func TestMarketingWaitsForTheTicketsOfAnotherProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory(), Limits: Limits{Rate: 10}}
		tickets, marketing := New(cfg), New(cfg)
		var left atomic.Int32
		left.Store(100)
		for range left.Load() {
			go func() { request(tickets, Ticket, time.Hour, ok); left.Add(-1) }()
		}
		time.Sleep(time.Second)
		require.True(t, request(marketing, Marketing, time.Hour, ok))
		require.Zero(t, left.Load())
	})
}

func TestUrgentGoesBeforeTheTicketsOfEachProcess(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory(), Limits: Limits{Rate: 2}}
		busy, other := New(cfg), New(cfg)
		for range 60 {
			go request(busy, Ticket, time.Minute, ok)
		}
		for _, b := range []*Budget{busy, other, busy, other} {
			time.Sleep(3 * time.Second)
			require.True(t, request(b, Urgent, time.Second, ok))
		}
	})
}

func TestDailyQuotaKeepsAPartForTickets(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory(), Limits: Limits{DailyQuota: 100, Reserve: 30}}
		for _, r := range []Reply{{Result: provider.NotSent}, {Result: provider.Deferred}} {
			require.True(t, request(New(cfg), Marketing, time.Minute, r), "it does not count")
		}
		var sent atomic.Int32
		var all sync.WaitGroup
		for range 3 {
			b := New(cfg)
			all.Go(func() {
				for request(b, Marketing, time.Minute, ok) {
					sent.Add(1)
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 70, sent.Load())
		restarted := New(cfg)
		require.False(t, request(restarted, Marketing, time.Minute, ok))
		for range 40 {
			require.True(t, request(restarted, Ticket, time.Second, ok), "a ticket may always try")
		}
		time.Sleep(day - 5*time.Minute)
		require.False(t, request(restarted, Marketing, time.Minute, ok))
		require.True(t, request(restarted, Marketing, 20*time.Minute, ok), "a day later")
	})
}

// The emails of a stopped campaign take a permit each, and do not use it.
func TestUnusedPlacesCostNoTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, began := New(Config{Store: newMemory(), Limits: Limits{Rate: 0.5}}), time.Now()
		var all sync.WaitGroup
		for range 32 {
			all.Go(func() {
				for range 100 {
					if permit, err := b.TakeAfter(t.Context(), Marketing, 0); err == nil {
						time.Sleep(time.Millisecond)
						permit.Done(Reply{})
					}
				}
			})
		}
		all.Wait()
		require.Less(t, time.Since(began), 10*time.Second)
		require.True(t, request(b, Marketing, time.Second, ok))
		require.False(t, request(b, Marketing, time.Second, ok), "they have saved up nothing")
	})
}

func TestWithoutTheDatabaseAProcessKeepsTheRateAlone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newMemory()
		store.err = errors.New("the database is away")
		b, began := New(Config{Store: store, Limits: Limits{Rate: 10}}), time.Now()
		for range 100 {
			require.True(t, request(b, Ticket, time.Second, ok))
		}
		require.InDelta(t, 11, time.Since(began).Seconds(), 1)
	})
}

func TestProcessesHearOfEachOthersConnections(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Store: newMemory()}
		dying, other, listening := New(cfg), New(cfg), New(cfg)
		var heard atomic.Pointer[Connections]
		listening.OnPeers(func(c Connections) { heard.Store(&c) })
		for _, b := range []*Budget{other, listening} {
			go b.Run(t.Context(), &observer{}, metrics.New())
		}
		listening.SetConnections(Connections{Open: 1})
		dying.SetConnections(Connections{Open: 2})
		other.SetConnections(Connections{Open: 4, Need: 3})
		time.Sleep(refreshEvery + ticketPoll)
		require.Equal(t, &Connections{Open: 6, Need: 3, OpenInNeed: 4}, heard.Load())
		other.SetConnections(Connections{Open: 5})
		time.Sleep(peerLife + refreshEvery)
		require.Equal(t, &Connections{Open: 5}, heard.Load(), "a process that died holds no connection")
	})
}

// An earlier release kept the limit of connections that it had learned in the same row.
func TestTheStateOfAnEarlierReleaseOpens(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const limit = `"Connections":{"Limit":7,"Ceiling":8}`
		store := newMemory()
		_, _, err := store.Swap(t.Context(), "", 0, []byte(`{`+limit+`,"Peers":{"old":{"Busy":[1,0,0],"Dialing":1}}}`))
		require.NoError(t, err)
		require.True(t, request(New(Config{Store: store, Limits: Limits{Rate: 10}}), Ticket, time.Second, ok))
		row, _, err := store.Swap(t.Context(), "", 0, nil)
		require.NoError(t, err)
		require.Greater(t, row.Version, int64(1))
	})
}

// observer is the table of alerts.
type observer struct {
	mu     sync.Mutex
	alerts map[alerts.Alert]bool
}

func (o *observer) Raise(_ context.Context, a ...alerts.Alert) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.alerts[a[0]] = true
	return nil
}

func (o *observer) count() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.alerts)
}

func TestProcessesRaiseOneAlert(t *testing.T) {
	bubble(t, func(t *testing.T) {
		cfg, seen := Config{Store: newMemory()}, &observer{alerts: map[alerts.Alert]bool{}}
		all := []*Budget{New(cfg), New(cfg), New(cfg)}
		for _, b := range all {
			go b.Run(t.Context(), seen, metrics.New())
		}
		refuse := func() {
			for range 10 {
				all[0].ConnectionRefused(true, "432 too many")
				time.Sleep(3 * time.Second)
				request(all[1], Ticket, time.Minute, Reply{Result: provider.Throttled, Text: "432 too many"})
			}
		}
		refuse()
		require.Equal(t, 1, seen.count())
		time.Sleep(incidentGap + time.Minute)
		refuse()
		require.Equal(t, 2, seen.count())
		seen.mu.Lock()
		defer seen.mu.Unlock()
		for a := range seen.alerts {
			require.Contains(t, a.Detail, "432 too many")
		}
	})
}
