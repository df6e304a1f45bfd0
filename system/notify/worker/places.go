package worker

import (
	"context"
	"sync"
)

// places is a semaphore whose size can change. It serves its callers in order.
type places struct {
	// taken has a token for each place that is in use or beyond the size.
	taken chan struct{}

	mu   sync.Mutex
	size int
	// excess counts the places in use that are beyond the size. They keep their token when they are freed.
	excess int
}

// newPlaces returns maxSize places.
func newPlaces(maxSize int) *places {
	return &places{taken: make(chan struct{}, maxSize), size: maxSize}
}

// take returns false if ctx ends first. free may be called more than once.
func (p *places) take(ctx context.Context) (free func(), ok bool) {
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.release()
	}), take(ctx, p.taken)
}

func (p *places) release() {
	if p.excess > 0 {
		p.excess--
	} else {
		<-p.taken
	}
}

// resize does not wait for places that are in use.
func (p *places) resize(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; p.size < min(size, cap(p.taken)); p.size++ {
		p.release()
	}
	for ; p.size > size; p.size-- {
		select {
		case p.taken <- struct{}{}:
		default:
			p.excess++
		}
	}
}
