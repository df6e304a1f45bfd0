package worker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
)

// burst is a lane of 8 to 128 workers in the virtual time of a bubble.
type burst struct {
	emails, perSecond int
	server, other     time.Duration            // for each email: the mail server, and all else
	reply             func(sending int) result // nil: accepted
	failsAfter        time.Duration            // 0: a failure takes as long as an email
	gap               time.Duration            // between two sends, as the provider's budget keeps it
	maxWorkers        int
	slowSends         int // that never end
}

type burstResult struct {
	p95                time.Duration
	peak, afterLastOne int // workers
}

func (b burst) run(t *testing.T) (r burstResult) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var latencies []time.Duration
		var emails sync.WaitGroup
		size, running, sending, queue := 8, 0, 0, []time.Time(nil)
		g := &growth{min: size, max: cmp.Or(b.maxWorkers, 128), size: size, slow: func() int { return b.slowSends }}
		locked := func(f func()) { mu.Lock(); defer mu.Unlock(); f() }
		var dispatch func()
		var turn time.Time
		handle := func(due time.Time) {
			defer emails.Done()
			waited := time.Since(due)
			time.Sleep(b.other)
			var wait time.Duration
			locked(func() { wait = max(0, time.Until(turn)); turn = time.Now().Add(wait + b.gap) })
			time.Sleep(wait)
			end, res := g.send(waited, false), result{outcome: accepted, server: answers}
			locked(func() {
				if sending++; b.reply != nil {
					res = b.reply(sending)
				}
			})
			if res.outcome == accepted {
				time.Sleep(b.server)
			} else {
				time.Sleep(cmp.Or(b.failsAfter, b.server))
			}
			end(&res)
			locked(func() {
				running, sending, latencies = running-1, sending-1, append(latencies, time.Since(due))
				dispatch()
			})
		}
		dispatch = func() {
			for ; running < size && len(queue) > 0; queue, running = queue[1:], running+1 {
				go handle(queue[0])
			}
		}
		r.peak = size
		g.resize = func(n int) { locked(func() { size, r.peak = n, max(r.peak, n); dispatch() }) }
		for range b.slowSends {
			g.send(0, false)
		}
		emails.Add(b.emails)
		for range b.emails {
			locked(func() { queue = append(queue, time.Now()); dispatch() })
			time.Sleep(time.Second / time.Duration(b.perSecond))
		}
		emails.Wait()
		locked(func() { r.afterLastOne = size })
		time.Sleep(2*shrinkEvery + time.Millisecond)
		locked(func() { require.Equal(t, 8, size, "at rest") })
		slices.Sort(latencies)
		r.p95 = latencies[len(latencies)*95/100]
	})
	return r
}

const ms = time.Millisecond

func TestLaneGrowsInABurst(t *testing.T) {
	t.Parallel()
	for _, server := range []time.Duration{20 * ms, 50 * ms, 200 * ms} {
		r := burst{emails: 5000, perSecond: 500, server: server, other: server / 5}.run(t)
		require.Less(t, r.p95, 600*ms, "server takes %s", server)
		require.LessOrEqual(t, r.peak, 128)
	}
	require.Less(t, burst{emails: 5000, perSecond: 500, server: 200 * ms, other: 10 * ms}.run(t).p95, 400*ms, "twice the time of the server")
	require.Equal(t, 20, burst{emails: 500, perSecond: 500, server: 200 * ms, maxWorkers: 20}.run(t).peak)
}

func TestLaneKeepsOnlyTheWorkersThatASteadyLoadNeeds(t *testing.T) {
	t.Parallel()
	r := burst{emails: 3000, perSecond: 100, server: 200 * ms, other: 10 * ms}.run(t)
	require.InDelta(t, 21, r.afterLastOne, 4)
	require.Less(t, r.p95, time.Second)
}

func TestLaneDoesNotGrowWhereConnectionsDoNotHelp(t *testing.T) {
	t.Parallel()
	always := func(res result) func(int) result { return func(int) result { return res } }
	for name, b := range map[string]burst{
		"no email waits":             {perSecond: 39, server: 200 * ms},
		"the CPU is short":           {server: 50 * ms, other: 50 * ms},
		"the provider's rate limits": {server: 200 * ms, gap: time.Second / 14},
		"the server is fast":         {server: 5 * ms, perSecond: 5000},
		"only slow sends wait":       {server: 50 * ms, other: 50 * ms, slowSends: 32},
		"an outage":                  {server: 5 * time.Second, reply: always(result{outcome: transient, server: isUnavailable})},
		"emails are throttled":       {server: 200 * ms, reply: always(result{outcome: transient, server: answers, kind: throttle})},
		"emails are rejected":        {server: 200 * ms, reply: always(result{outcome: permanent, server: answers})},
		"replies are lost":           {server: 200 * ms, reply: always(result{outcome: ambiguous})},
	} {
		b.emails, b.perSecond = 1000, cmp.Or(b.perSecond, 500)
		require.Equal(t, 8, b.run(t).peak, name)
	}
}

// Such a server does not say that connections are its limit, so the budget cannot learn it.
func TestLaneBacksOffFromAServerThatDropsFurtherConnections(t *testing.T) {
	t.Parallel()
	dropped := 0
	burst{emails: 2000, perSecond: 500, server: 200 * ms, failsAfter: 10 * ms, reply: func(sending int) result {
		if sending <= 12 {
			return result{outcome: accepted, server: answers}
		}
		dropped++
		return result{outcome: transient, server: isUnavailable}
	}}.run(t)
	require.Positive(t, dropped)
	// The lane tries to grow once after each hold. If its replies come in step, all 8 workers earn their most at once.
	const holds = int(2000*200*ms/8/shrinkEvery) + 1
	require.LessOrEqual(t, dropped, holds*8*maxStep)
}

func TestWorkerGrowsForRowsThatWaitedSinceTheyWereDue(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, c := range map[string]struct {
		created   time.Time
		sendAfter *time.Time
		want      []int
	}{
		"waited":       {created: now.Add(-time.Second), want: []int{2, 1}},
		"new":          {created: now},
		"just now due": {created: now.Add(-time.Hour), sendAfter: &now},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			claimed := w.claims[0].Row
			claimed.CreatedAt, claimed.SendAfter, claimed.ChangedAt = c.created, c.sendAfter, now
			w.slowDot, w.settled = 500*ms, settledAs(delivery.Sent, 0)
			worker, sizes := w.worker(), make(chan int, 10)
			worker.Grow(1, 2, func(n int) { sizes <- n })
			for range 4 {
				w.deliver(context.Background(), worker, body(t))
			}
			time.Sleep(3 * shrinkEvery)
			var got []int
			for len(sizes) > 0 {
				got = append(got, <-sizes)
			}
			require.Equal(t, c.want, got, name)
		})
	}
}

type idlePool struct {
	mail.EmailSender
	closes atomic.Int32
}

func (p *idlePool) CloseIdle() { p.closes.Add(1) }

func TestShrinkingClosesIdleSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool := &idlePool{}
		w := New(Config{Type: contract.TicketConfirmation, Sender: pool})
		w.Grow(8, 128, func(int) {})
		w.growth.mu.Lock()
		w.growth.setSize(50)
		w.growth.mu.Unlock()
		synctest.Wait()
		require.Zero(t, pool.closes.Load())
		time.Sleep(2 * shrinkEvery)
		require.EqualValues(t, 1, pool.closes.Load())
	})
}
