package amqp

import (
	"context"
	"errors"
	"sync"
	"time"

	"mailproof/system/platform/retry"
)

// intakeMode says how many deliveries a consumer takes.
type intakeMode int

const (
	takesAll intakeMode = iota
	takesOne
	takesNone
)

// errResumed asks for a new channel, because the old one's acks cannot be collected beyond a requeued delivery.
var errResumed = errors.New("the consumer takes deliveries again")

// intake is the mode that the channels of a consumer follow.
type intake struct {
	mu         sync.Mutex
	mode       intakeMode
	changed    chan struct{}            // closed at the next change; nil while nobody waits for one
	subscribed map[*channelSession]bool // the channels to which the broker may deliver
}

// Pause stops the deliveries, and returns nil once the broker has confirmed that. The consumer stays connected.
// Handlers go on, and the delivery of one that returns without an ack is requeued at once, for other processes.
func (c *Consumer) Pause(ctx context.Context) error {
	c.intake.set(takesNone)
	for c.intake.isSubscribed() {
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// TakeOne lets a paused consumer wait for one delivery, after which it is paused again.
func (c *Consumer) TakeOne() { c.intake.set(takesOne) }

// Resume ends a pause.
func (c *Consumer) Resume() { c.intake.set(takesAll) }

func (in *intake) set(mode intakeMode) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.setLocked(mode)
}

func (in *intake) setLocked(mode intakeMode) {
	if mode != in.mode && in.changed != nil {
		close(in.changed)
		in.changed = nil
	}
	in.mode = mode
}

// tookOne pauses again, unless the pause has ended meanwhile.
func (in *intake) tookOne() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.mode == takesOne {
		in.setLocked(takesNone)
	}
}

// follow returns the mode of the n-th channel, and lets s hear of the next change. Unless that mode is takesNone, s
// counts as subscribed from now on, so that Pause cannot miss a channel that is just being opened.
func (in *intake) follow(n int, s *channelSession) intakeMode {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.changed == nil {
		in.changed = make(chan struct{})
	}
	s.modeChanged = in.changed
	if in.mode == takesNone || (in.mode == takesOne && n > 0) {
		return takesNone
	}
	if in.subscribed == nil {
		in.subscribed = map[*channelSession]bool{}
	}
	in.subscribed[s] = true
	return in.mode
}

func (in *intake) unsubscribed(s *channelSession) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.subscribed, s)
}

func (in *intake) isSubscribed() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.subscribed) > 0
}

// followMode returns an error if the channel must end.
func (cc *channelConsumer) followMode(s *channelSession) error {
	switch mode := cc.c.intake.follow(cc.n, s); {
	case mode == s.mode:
		return nil
	case mode == takesNone:
		return cc.pause(s)
	case cc.added():
		return errRemoved // it is added again if it is still needed
	}
	return errResumed
}

// pause cancels a channel's subscription. The deliveries that are already here still go to handlers.
func (cc *channelConsumer) pause(s *channelSession) error {
	defer cc.c.intake.unsubscribed(s)
	s.mode = takesNone
	s.requeues.Store(true)
	return s.conn.Within(context.Background(), setupTimeout, func(context.Context) error { return s.ch.Cancel(s.tag, false) })
}

// pumpAcrossPauses is pump, with a new channel after each pause. It leaves the last one in cc.session.
func (cc *channelConsumer) pumpAcrossPauses(sess context.Context, conn *Connection) error {
	for {
		old := cc.session
		cause := cc.pump(sess, old)
		cc.c.intake.unsubscribed(old)
		if !errors.Is(cause, errResumed) {
			return cause
		}
		next, err := cc.open(conn)
		if err != nil {
			next.close(conn)
			return err
		}
		cc.session = next
		old.stop(conn)
		cc.c.handlers.Go(func() { old.closeAfterHandlers(conn) })
	}
}
