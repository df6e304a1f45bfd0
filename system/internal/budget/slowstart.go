package budget

import (
	"context"
	"time"
)

// Marketing starts slowly while no limit is known (as TCP, RFC 5681): all requests that are in
// progress when the provider's limit is reached will be refused.
const (
	// firstWindow requests may be in progress, and one more for every widenAfter that have ended.
	firstWindow = 2
	widenAfter  = 4
	// One request may exceed the window every stallAfter, so that slow replies stop nothing.
	stallAfter = 100 * time.Millisecond
	// restartAfter is the pause after which the window is small again.
	restartAfter = 10 * time.Second
)

// window is the slow start of one process.
type window struct {
	head  chan struct{} // held by the request that is next
	freed chan struct{} // wakes it
	ended int
	last  time.Duration // when a request last ended
}

// end counts a marketing request. The caller holds b.mu.
func (w *window) end(now time.Duration) {
	w.ended, w.last = w.ended+1, now
	select {
	case w.freed <- struct{}{}:
	default:
	}
}

// askInWindow is [Budget.ask], which marketing reaches when the window has room or ctx has ended.
func (b *Budget) askInWindow(ctx context.Context, class Class, first bool) *Place {
	if class != Marketing {
		return b.ask(class, first)
	}
	select {
	case b.window.head <- struct{}{}:
		defer func() { <-b.window.head }()
	case <-ctx.Done():
	}
	for until := b.clock() + stallAfter; !b.hasRoom() && ctx.Err() == nil && b.clock() < until; {
		select {
		case <-b.window.freed:
		case <-time.After(until - b.clock()):
		case <-ctx.Done():
		}
	}
	return b.ask(class, first)
}

func (b *Budget) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	w, busy := &b.window, b.busy[Marketing]
	if busy == 0 && b.clock() > w.last+restartAfter {
		w.ended = 0
	}
	return b.limited || busy < w.size()
}

func (w *window) size() int { return firstWindow + w.ended/widenAfter }

// turn is the window for requests that wait in line: a provider may accept again before its
// refusals have given a rate. It returns when one more may join the busy ones.
func (w *window) turn(s *state, l Limits, class Class, busy int) instant {
	if class != Marketing || s.rate(l) > 0 || busy < w.size() {
		return 0
	}
	return s.OpenedAt + time.Duration(busy-w.size()+1)*stallAfter
}
