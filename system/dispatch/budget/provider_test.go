package budget

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"mailproof/system/provider"
)

// memory is a store whose answers take a millisecond.
type memory struct {
	mu    sync.Mutex
	rows  map[string]Row
	calls int
	err   error
	// writeTime is what the write of a version takes in addition. It may be nil.
	writeTime   func(version int64) time.Duration
	lockedUntil time.Time
}

func (m *memory) Swap(_ context.Context, key string, version int64, data []byte) (Row, bool, error) {
	time.Sleep(time.Millisecond)
	if data != nil {
		defer m.awaitWrite()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls++
	if m.err != nil {
		return Row{}, false, m.err
	}
	row := m.rows[key]
	swapped := data != nil && row.Version == version
	if swapped {
		row = Row{Version: version + 1, Data: data}
		m.rows[key] = row
	}
	if swapped && m.writeTime != nil {
		m.lockedUntil = time.Now().Add(m.writeTime(row.Version))
	}
	row.Now = time.Duration(time.Now().UnixNano()) + time.Hour // no process has this clock
	return row, swapped, nil
}

// awaitWrite waits for the write in progress, as its own statement and those that compete with it do.
func (m *memory) awaitWrite() {
	m.mu.Lock()
	wait := time.Until(m.lockedUntil)
	m.mu.Unlock()
	time.Sleep(wait)
}

func newMemory() *memory { return &memory{rows: map[string]Row{}} }

// limiter reports whether a provider accepts a request at a time since the start.
type limiter func(now time.Duration) bool

func sliding(limit int, window time.Duration) limiter {
	var times []time.Duration
	return func(now time.Duration) bool {
		for len(times) > 0 && times[0] <= now-window {
			times = times[1:]
		}
		if len(times) >= limit {
			return false
		}
		times = append(times, now)
		return true
	}
}

func fixed(limit int, window time.Duration) limiter {
	counts := map[time.Duration]int{}
	return func(now time.Duration) bool {
		n := (now + window/3) / window
		counts[n]++
		return counts[n] <= limit
	}
}

func bucket(rate, burst float64) limiter {
	tokens, last := burst, time.Duration(0)
	return func(now time.Duration) bool {
		tokens, last = min(burst, tokens+(now-last).Seconds()*rate), now
		if tokens < 1 {
			return false
		}
		tokens--
		return true
	}
}

func changing(before limiter, at time.Duration, after limiter) limiter {
	return func(now time.Duration) bool {
		if now < at {
			return before(now)
		}
		return after(now)
	}
}

func always(accepts bool) limiter { return func(time.Duration) bool { return accepts } }

func randomly(throttled float64) limiter {
	random := rand.New(rand.NewPCG(1, 2))
	return func(time.Duration) bool { return random.Float64() >= throttled }
}

// trial is a provider, and the processes that send to it.
type trial struct {
	limiter     limiter
	retryAfter  time.Duration
	takes       time.Duration // one request, on average
	stores      time.Duration // an accepted one, in addition
	limits      Limits
	tickets     float64 // per second, at random times; negative: always some wait
	noMarketing bool
	workers     int // for marketing; default 32
	seed        uint64
	store       *memory       // default: a new one
	from, until time.Duration // what is measured

	mu                  sync.Mutex
	began               time.Time
	random              *rand.Rand
	accepted, throttled int
	waits               []time.Duration // of the tickets
}

func (t *trial) draw(f func(*rand.Rand) float64) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return f(t.random)
}

func (t *trial) request() Reply {
	time.Sleep(time.Duration(float64(t.takes) * (0.6 + 0.8*t.draw((*rand.Rand).Float64))))
	t.mu.Lock()
	defer t.mu.Unlock()
	now, reply := time.Since(t.began), Reply{Result: provider.Accepted}
	if !t.limiter(now) {
		reply = Reply{Result: provider.Throttled, RetryAfter: t.retryAfter}
	}
	if now >= t.from && reply.Result == provider.Accepted {
		t.accepted++
	} else if now >= t.from {
		t.throttled++
	}
	return reply
}

// send repeats an email as a worker does.
func (t *trial) send(ctx context.Context, b *Budget, class Class, since time.Time) {
	for n := 0; ; n++ {
		if n > 3 {
			since = time.Now()
		}
		permit, err := b.TakeAfter(ctx, class, time.Since(since))
		if err != nil {
			return
		}
		reply := t.request()
		if reply.Result == provider.Accepted {
			time.Sleep(t.stores)
		}
		reply.Again = n > 0
		permit.Done(reply)
		if reply.Result == provider.Accepted {
			return
		}
		time.Sleep(max(reply.RetryAfter, min(50*time.Millisecond<<min(n, 6), 2*time.Second)))
	}
}

// run sends with 32 marketing workers and 8 ticket workers in each process.
func (t *trial) run(ctx context.Context, processes int) {
	t.began, t.random = time.Now(), rand.New(rand.NewPCG(3+t.seed, 4))
	ctx, cancel := context.WithTimeout(ctx, t.until)
	defer cancel()
	var all sync.WaitGroup
	store := cmp.Or(t.store, newMemory())
	tickets := make(chan time.Time, 1<<16)
	for range processes {
		b := New(Config{Limits: t.limits, Store: store})
		for range 8 {
			all.Go(func() { t.sendTickets(ctx, b, tickets) })
		}
		for range cmp.Or(t.workers, 32) {
			all.Go(func() {
				for ctx.Err() == nil && !t.noMarketing {
					t.send(ctx, b, Marketing, time.Now())
				}
			})
		}
	}
	for ctx.Err() == nil && t.tickets > 0 {
		time.Sleep(seconds(t.draw((*rand.Rand).ExpFloat64) / t.tickets))
		tickets <- time.Now()
	}
	<-ctx.Done()
	close(tickets)
	all.Wait()
	time.Sleep(time.Minute) // the last events are stored
}

func (t *trial) sendTickets(ctx context.Context, b *Budget, tickets <-chan time.Time) {
	for ctx.Err() == nil && t.tickets < 0 {
		t.send(ctx, b, Ticket, time.Now())
	}
	for came := range tickets {
		t.send(ctx, b, Ticket, came)
		if t.mu.Lock(); came.Sub(t.began) >= t.from {
			t.waits = append(t.waits, time.Since(came))
		}
		t.mu.Unlock()
	}
}

func (t *trial) p95() time.Duration {
	if slices.Sort(t.waits); len(t.waits) == 0 {
		return 0
	}
	return t.waits[len(t.waits)*95/100]
}
