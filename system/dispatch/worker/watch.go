package worker

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/retry"
)

// lookAgainAfter is the delay of the successor message that replaces a delivery whose reply is overdue.
const lookAgainAfter = 10 * time.Second

// keepAliveEvery is the time between two extensions of the lease while an email waits for a slow server before its
// final dot. Postfix logs no transaction until it has accepted a recipient, so without a change of the row the log
// reader would take the worker for dead.
const keepAliveEvery = delivery.DotWindow * 2 / 3

// watch supervises an attempt during the dialogue with a provider: it extends the lease, and carries out the
// scheduler's commands. Most attempts end before the watch does anything.
type watch struct {
	w *Worker
	c *claimed
	// sending is the sender's context.
	sending context.Context
	cancel  context.CancelCauseFunc
	// watching ends with the dialogue.
	watching context.Context
	end      context.CancelFunc
	extender *time.Timer
	// isPastDot is set when only the final dot is left to write.
	isPastDot atomic.Bool

	mu         sync.Mutex
	background sync.WaitGroup
	// heldUntil is the end of the lease. An extension that comes after heldUntil does not move it.
	heldUntil time.Time
}

func (w *Worker) newWatch(ctx context.Context, c *claimed) *watch {
	a := &watch{w: w, c: c, heldUntil: c.held.until}
	a.sending, a.cancel = context.WithCancelCause(ctx)
	a.watching, a.end = context.WithCancel(ctx)
	afterDot := c.held.until.Sub(c.held.since) / 3
	beforeDot := afterDot
	if c.row.Channel == contract.Email {
		beforeDot = min(afterDot, keepAliveEvery)
	}
	a.extender = time.AfterFunc(beforeDot, func() {
		a.inBackground(func() { a.keepLease(beforeDot, afterDot) })
	})
	return a
}

// keepLease extends the lease at one interval before the final dot, and at a longer one after it. It is called when
// the shorter interval has passed for the first time.
func (a *watch) keepLease(beforeDot, afterDot time.Duration) {
	for {
		if a.isPastDot.Load() && retry.Sleep(a.watching, afterDot-beforeDot) != nil {
			return
		}
		if !a.w.extend(a.watching, a.c) {
			return
		}
		a.noteExtension(a.c.held)
		if retry.Sleep(a.watching, beforeDot) != nil {
			return
		}
	}
}

func (a *watch) noteExtension(lease held) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if lease.since.Before(a.heldUntil) {
		a.heldUntil = lease.until
	}
}

// leaseRanOut reports that the row has been without a lease at some time during the dialogue.
func (a *watch) leaseRanOut() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.w.cfg.Now().Before(a.heldUntil)
}

func (a *watch) inBackground(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.watching.Err() == nil {
		a.background.Go(f)
	}
}

func (a *watch) stop() {
	a.mu.Lock()
	a.end()
	a.mu.Unlock()
	a.extender.Stop()
	a.cancel(nil)
	a.background.Wait()
}

// becomeSlow lets the consumer handle its next delivery.
func (a *watch) becomeSlow() {
	a.inBackground(func() {
		a.c.d.LeavePlace()
		a.w.cfg.Metrics.Slow(a.w.lane, 1)
		<-a.watching.Done()
		a.w.cfg.Metrics.Slow(a.w.lane, -1)
	})
}

// handOver takes the delivery out of RabbitMQ's prefetch window, by replacing it with a delayed successor message. The
// successor finds the row settled or still held.
func (a *watch) handOver() {
	w, c := a.w, a.c
	a.inBackground(func() {
		if w.scheduleRetry(a.watching, wakeup.Message(c.row), lookAgainAfter) == nil {
			c.handedOver = w.ack(c.d) == nil
		}
	})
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
