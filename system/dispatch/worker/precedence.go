package worker

import (
	"context"
	"sync"
	"time"

	"mailproof/system/contract"
)

const (
	// longestStep is how long one step of a ticket holds marketing back. A step that takes longer waits for a server,
	// not for the CPU.
	longestStep = 10 * time.Millisecond
	// longestYield is how long a marketing email waits for tickets, so that many tickets slow a
	// campaign down but never stop it.
	longestYield = 20 * time.Millisecond
)

// Precedence makes marketing wait while a ticket is on its way through this process: both need the same cores and the
// same write-ahead log of Postgres. With a nil Precedence, nothing waits.
type Precedence struct {
	mu    sync.Mutex
	steps int
	clear chan struct{} // closed when steps is 0 again
}

// Step notes that a ticket is being worked on, until done is called.
func (p *Precedence) Step() (done func()) {
	if p == nil {
		return func() {}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.steps++; p.steps == 1 {
		p.clear = make(chan struct{})
	}
	end := sync.OnceFunc(p.endStep)
	timer := time.AfterFunc(longestStep, end)
	return func() {
		timer.Stop()
		end()
	}
}

func (p *Precedence) endStep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.steps--; p.steps == 0 {
		close(p.clear)
		p.clear = nil
	}
}

// yield lets the marketing lane wait until no ticket is being worked on.
func (w *Worker) yield(ctx context.Context) {
	p := w.cfg.Precedence
	if p == nil || w.cfg.Type != contract.Marketing {
		return
	}
	p.mu.Lock()
	clear := p.clear
	p.mu.Unlock()
	if clear == nil {
		return
	}
	select {
	case <-clear:
	case <-time.After(longestYield):
	case <-ctx.Done():
	}
}
