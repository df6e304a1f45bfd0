package runner

import (
	"sync"
	"time"
)

// pulseEvery is how often the harness shows that it runs.
const pulseEvery = 100 * time.Millisecond

// pulse measures for how long the harness stood still. CPU times cannot show that: a paused machine uses none.
type pulse struct {
	clock func() int64
	stop  func()

	mu      sync.Mutex
	last    int64
	longest time.Duration
}

func startPulse(clock func() int64) *pulse {
	p := &pulse{clock: clock, last: clock()}
	quit := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() {
		tick := time.NewTicker(pulseEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				p.beat()
			case <-quit:
				return
			}
		}
	})
	p.stop = func() {
		close(quit)
		done.Wait()
	}
	return p
}

func (p *pulse) beat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock()
	p.longest = max(p.longest, time.Duration(now-p.last)-pulseEvery)
	p.last = now
}

// stall returns the longest standstill since the last call.
func (p *pulse) stall() time.Duration {
	p.beat() // after a stall, the caller may wake before the ticker
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.longest
	p.longest = 0
	return longest
}
