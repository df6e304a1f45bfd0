package worker

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/internal/failover"
	"mailproof/system/notify/wakeup"
	"mailproof/system/retry"
)

// overdueAfter is when the reply to a final dot is overdue. The attempt still waits for it.
const overdueAfter = 10 * time.Second

var errOverdue = errors.New("no reply to the final dot in time")

// watch looks after an email while a provider has it. Most emails end before it does anything.
//
//   - After [slowAfter], the attempt leaves its worker if there is a place for slow attempts, and its lease is extended.
//   - From then until the final dot, a change of provider ends it.
//   - When the reply to the dot is overdue, it gives up all that other emails need, except for its connection.
type watch struct {
	w        *Worker
	c        *claimed
	provider *provider
	// sending is the sender's context.
	sending context.Context
	abandon context.CancelCauseFunc
	stop    func()

	deciding  sync.Mutex // between the dot and a change of provider
	committed chan struct{}
	dotAt     time.Time
}

func (w *Worker) watch(ctx context.Context, c *claimed) *watch {
	a := &watch{w: w, c: c, provider: c.permit.provider(), committed: make(chan struct{})}
	a.sending, a.abandon = context.WithCancelCause(ctx)
	ctx, cancel := context.WithCancel(ctx)
	if slow := a.provider.slow; slow.slowFor(domainOf(c.row.Recipient)) {
		c.leavePlace(slow)
	}
	changed, interval := cmp.Or(c.permit.changed, context.Background()), c.held.until.Sub(c.held.since)/3
	done := make(chan struct{})
	timer := time.AfterFunc(min(slowAfter, interval), func() {
		defer close(done)
		if ctx.Err() == nil {
			defer context.AfterFunc(changed, a.abandonBeforeDot)()
			a.whileSlow(ctx, interval)
		}
	})
	a.stop = func() {
		cancel()
		a.abandon(nil)
		if !timer.Stop() {
			<-done
		}
		c.freePlace()
	}
	return a
}

// commit is called right before the final dot, which must not be sent after an error.
func (a *watch) commit() error {
	a.deciding.Lock()
	defer a.deciding.Unlock()
	if a.dotAt.IsZero() {
		a.dotAt = time.Now()
		close(a.committed)
	}
	return a.sending.Err()
}

func (a *watch) abandonBeforeDot() {
	a.deciding.Lock()
	defer a.deciding.Unlock()
	order := a.w.router.Route().Order
	isForced := len(order) == 1
	takesOver := order[0] != a.provider.Name && (isForced || !a.w.mayRefuseAgain(a.c, order[0]))
	if a.dotAt.IsZero() && takesOver {
		a.abandon(errAbandoned)
	}
}

// whileSlow returns when ctx has ended. It extends the lease at each interval.
func (a *watch) whileSlow(ctx context.Context, interval time.Duration) {
	w, c := a.w, a.c
	var extending sync.WaitGroup
	defer extending.Wait()
	extending.Go(func() {
		for retry.Sleep(ctx, interval) == nil && w.extend(ctx, c) {
		}
	})
	c.permit.leaveIfHarmless()
	slow, domain := a.provider.slow, domainOf(c.row.Recipient)
	if len(w.router.Route().Order) > 1 { // the next email may go to the other provider
		c.leavePlace(slow)
	}
	// The wait for a connection says nothing about the domain, and more attempts at this provider would make it longer.
	for c.permit.place.ConnectedWithin(slowAfter) {
		if retry.Sleep(ctx, slowAfter/20) != nil {
			return
		}
	}
	w.cfg.Metrics.Slow(w.lane, 1)
	defer w.cfg.Metrics.Slow(w.lane, -1)
	slow.add(domain, w.cfg.Now())
	c.leavePlace(slow)
	overdue := a.awaitOverdue(ctx)
	slow.remove(domain)
	if overdue {
		a.detach(ctx)
	}
}

// awaitOverdue returns false if the attempt ends first.
func (a *watch) awaitOverdue(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-a.committed:
		return retry.Sleep(ctx, time.Until(a.dotAt.Add(overdueAfter))) == nil
	}
}

// detach waits for an overdue reply until ctx ends. To the provider's record it counts like a lost one. The delivery
// leaves RabbitMQ's prefetch window too: a successor takes its place, which finds the row settled or still held.
func (a *watch) detach(ctx context.Context) {
	w, c := a.w, a.c
	res := resultOf(lostReply, errOverdue)
	w.weighLostReply(c, w.clock(), &res)
	c.permit.report(res.server)
	defer w.router.AwaitReply(a.provider.Name)()
	w.router.Observe(a.provider.Name, c.row.Recipient, failover.Lost, errOverdue)
	w.detached.Add(1)
	defer w.detached.Add(-1)
	c.freePlace()
	c.d.LeavePlace()
	if w.scheduleRetry(ctx, wakeup.Message(c.row), overdueAfter) == nil {
		c.handedOver = w.ack(c.d) == nil
	}
	<-ctx.Done()
}

// extend returns false when the row is no longer this worker's. The worker still waits for
// the reply: a late 250 is recorded too.
func (w *Worker) extend(ctx context.Context, c *claimed) bool {
	var asked time.Time
	var left time.Duration
	err := retry.Safely(func() error {
		return w.cfg.Retry.Do(ctx, "extend the lease", notHeld, func(ctx context.Context) (err error) {
			asked = w.cfg.Now()
			left, err = w.cfg.Store.Extend(ctx, c.row.ID, c.row.Token)
			return err
		})
	})
	switch {
	case err == nil:
		c.held = held{since: asked, until: asked.Add(left)}
	case ctx.Err() == nil:
		w.cfg.Log.Warn("lease not extended while the mail server is slow", attrsOf(c.row, "error", err)...)
	}
	return !errors.Is(err, delivery.ErrNotHeld)
}

// recordTime is shorter than the time that package amqp gives handlers after the drain.
const recordTime = 3 * time.Second

// outlive returns a context that ends recordTime after ctx, so that an outcome that is
// known at the end of the drain time is recorded.
func outlive(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = retry.Sleep(late, recordTime)
		cancel()
	})
	return late, func() {
		stop()
		cancel()
	}
}
