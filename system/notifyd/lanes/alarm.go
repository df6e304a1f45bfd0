package lanes

import (
	"context"
	"sync"

	"mailproof/system/platform/amqp"
	"mailproof/system/platform/retry"
)

// Alarm follows RabbitMQ's memory and disk alarms, as one publisher sees them.
//
// An alarm blocks each connection that publishes. That stops the bridge from Kafka, so cancellations wait there. An
// email's message that waited in the blocked connection would pass its cancellation when the alarm ends. The lanes cannot
// be suspended instead, because emptying the queues may be the repair.
//
// So requests and scheduled emails are held: they are not published from the blocking until the bridge has read Kafka's
// backlog. A scheduled email already waits for the events from before it fell due. The hold adds two cases: a request
// without a later send_after, and a cancellation that comes after its email fell due.
//
// A new connection learns of an alarm only by publishing. So they are also held until it has published a probe.
type Alarm struct {
	probe        func(context.Context) error
	awaitBacklog func(context.Context)
	changed      chan struct{} // wakes Run

	mu         sync.Mutex
	state      amqp.State
	released   chan struct{}      // closed at the end of the hold; nil while there is none
	wasBlocked bool               // since the hold began
	abort      context.CancelFunc // ends the last probe, or wait for the backlog
}

// NewAlarm returns an Alarm that holds until its publisher is connected. probe is [amqp.Publisher.ProbeAlarm].
// awaitBacklog limits its own time.
func NewAlarm(probe func(context.Context) error, awaitBacklog func(context.Context)) *Alarm {
	return &Alarm{probe: probe, awaitBacklog: awaitBacklog, changed: make(chan struct{}, 1), released: make(chan struct{}), abort: func() {}}
}

// SetState takes each new state of the publisher. It does not block.
func (a *Alarm) SetState(state amqp.State) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state = state
	a.abort()
	a.wasBlocked = a.wasBlocked || state == amqp.StateBlocked
	if a.released == nil {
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

// AwaitRelease returns nil once requests and scheduled emails may be published, or the error of ctx.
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
			a.tryRelease(ctx)
		}
	}
}

// tryRelease gives up at the next change of state, so that the wait for the backlog counts from the last unblocking.
func (a *Alarm) tryRelease(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.mu.Lock()
	a.abort = cancel
	isHeld := a.released != nil
	wasBlocked := a.wasBlocked
	state := a.state
	a.mu.Unlock()
	// A broker that is restarted to end its alarm unblocks nobody.
	canPublish := state == amqp.StateUnblocked || state == amqp.StateConnected
	if !isHeld || !canPublish {
		return
	}
	for attempt := 1; a.probe(ctx) != nil; attempt++ {
		if retry.Sleep(ctx, retry.Default().Step(attempt)) != nil {
			return
		}
	}
	if wasBlocked {
		a.awaitBacklog(ctx)
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if ctx.Err() == nil {
		close(a.released)
		a.released = nil
		a.wasBlocked = false
	}
}
