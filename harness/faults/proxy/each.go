package proxy

import "sync"

// eachStep breaks every kind of step once, whatever the steps of the client are. So it reaches the code behind an
// error in places that no [Order] names.
type eachStep struct {
	mu   sync.Mutex
	seen map[string]*Loss
}

// BreakEach lasts until the function that it returns is called, which says how many steps were broken.
//
// A step is a statement of Postgres, for each application name, or a method of RabbitMQ. The connection is cut
// before the server gets it. With answers, Postgres commits the statement first, and its answer is lost.
func (p *Proxy) BreakEach(answers bool) (end func() int) {
	e, slot := &eachStep{seen: map[string]*Loss{}}, &p.cutting
	if answers {
		slot = &p.losing
	}
	slot.Store(e)
	return func() (n int) {
		slot.CompareAndSwap(e, nil)
		e.mu.Lock()
		defer e.mu.Unlock()
		for _, l := range e.seen {
			if l == nil {
				n++
			} else {
				lost, _ := l.Lost()
				n += lost
			}
		}
		return n
	}
}

// cuts reports whether the connection must end before this step.
func (e *eachStep) cuts(step string) bool {
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	_, seen := e.seen[step]
	e.seen[step] = nil
	return !seen
}

// loses returns the loss that an execution of this step falls under, nil for none.
func (e *eachStep) loses(step string) *Loss {
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.seen[step] == nil {
		e.seen[step] = newLoss(Order{})
	}
	if l := e.seen[step]; l.take() {
		return l
	}
	return nil
}
