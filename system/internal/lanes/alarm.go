package lanes

import (
	"context"
	"sync"

	"mailproof/system/amqp"
)

// Alarm follows RabbitMQ's memory and disk alarms, as one publisher sees them.
//
// An alarm stops the bridge, so cancellations wait in Kafka. The lanes cannot be suspended for it, because emptying the
// queues may be the repair. Instead, scheduled emails are held from the blocking until the backlog is read.
type Alarm struct {
	awaitBacklog func(context.Context)
	changed      chan struct{} // wakes Run

	mu       sync.Mutex
	state    amqp.State
	released chan struct{}      // closed at the end of the hold; nil while there is none
	abort    context.CancelFunc // ends the last wait for the backlog
}

// NewAlarm returns an Alarm that holds nothing. awaitBacklog limits its own time.
func NewAlarm(awaitBacklog func(context.Context)) *Alarm {
	return &Alarm{awaitBacklog: awaitBacklog, changed: make(chan struct{}, 1), abort: func() {}}
}

// SetState takes each new state of the publisher. It does not block.
func (a *Alarm) SetState(state amqp.State) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state = state
	a.abort()
	if state == amqp.StateBlocked && a.released == nil {
		a.released = make(chan struct{})
	}
	select {
	case a.changed <- struct{}{}:
	default: // Run has yet to see an earlier change
	}
}

// Blocked reports whether an alarm blocks the publisher now.
func (a *Alarm) Blocked() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state == amqp.StateBlocked
}

// AwaitRelease returns nil once scheduled emails may be published, or the error of ctx.
func (a *Alarm) AwaitRelease(ctx context.Context) error {
	a.mu.Lock()
	released := a.released
	a.mu.Unlock()
	if released == nil {
		return nil
	}
	select {
	case <-released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Run ends each hold, until ctx ends.
func (a *Alarm) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.changed:
			a.releaseAfterBacklog(ctx)
		}
	}
}

// releaseAfterBacklog gives up at the next change of state, so that the wait counts from the last unblocking.
func (a *Alarm) releaseAfterBacklog(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.mu.Lock()
	a.abort = cancel
	isHeld := a.released != nil
	// A broker that is restarted to end its alarm unblocks nobody.
	canPublish := a.state == amqp.StateUnblocked || a.state == amqp.StateConnected
	a.mu.Unlock()
	if !isHeld || !canPublish {
		return
	}
	a.awaitBacklog(ctx)

	a.mu.Lock()
	defer a.mu.Unlock()
	if ctx.Err() == nil {
		close(a.released)
		a.released = nil
	}
}
