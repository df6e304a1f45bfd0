package worker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/google/uuid"

	"mailproof/system/amqp"
	"mailproof/system/delivery"
	"mailproof/system/failpoint"
	"mailproof/system/internal/failover"
	"mailproof/system/notify/wakeup"
	"mailproof/system/retry"
)

// ClaimNext claims the next email that is due. The claim has no row if there is none. asked is
// the time before the statement, from which this process counts the lease.
type ClaimNext func(ctx context.Context) (c delivery.Claim, asked time.Time, err error)

// Next makes one attempt to send the next email that is due, in a system without a broker:
// the rows are the queue (A1-05). It claims the email only when the mail server may be asked.
// found is false if no email was due, or if ctx has ended.
//
// Its guarantees are those of [Worker.Handle]. [Config.Messages] has nothing to publish, because
// the next claim finds a row that waits for a retry. For a few seconds, a throttled email is claimed again with
// [Store.Claim], so that it does not go behind the others.
//
// leave is called at most once, while the mail server is slow: then the caller may start
// another Next in parallel.
func (w *Worker) Next(ctx context.Context, claim ClaimNext, leave func()) (found bool) {
	found, err := w.next(ctx, claim, leave)
	if err != nil && ctx.Err() == nil && w.stopping.Err() == nil {
		w.cfg.Log.Warn("attempt broken off, the email is claimed again when its lease is over", "error", err)
	}
	return found
}

func (w *Worker) next(ctx context.Context, claim ClaimNext, leave func()) (found bool, err error) {
	permit, err := w.awaitTurn(ctx, false)
	if err != nil {
		return false, err
	}
	defer permit.giveBack()
	permit.polled = true
	var won delivery.Claim
	var asked time.Time
	err = w.cfg.Retry.Do(ctx, "claim", nil, func(ctx context.Context) error {
		won, asked, err = claim(ctx)
		return err
	})
	if err != nil || won.Row == nil {
		w.unused(permit)
		return false, err
	}
	w.cfg.Metrics.Claim(w.lane, "won")
	failpoint.At(fpAfterClaim)
	m := wakeup.Message(*won.Row)
	d := amqp.NewDelivery(amqp.Delivery{Body: m.Body, Headers: m.Headers, MessageID: m.ID}, func() error { return nil })
	d.OnLeavePlace(sync.OnceFunc(leave))
	err = retry.Safely(func() error {
		_, err := w.attempt(ctx, d, *won.Row, held{since: asked, until: asked.Add(won.LeaseLeft)}, permit)
		if err == nil && permit.kept {
			return w.keep(ctx, d, won.Row.ID)
		}
		return err
	})
	return true, w.orPutAside(ctx, d, err)
}

// keep repeats a throttled email for a while. Then it leaves the email to a later claim, because a more urgent one
// may be due by now.
func (w *Worker) keep(ctx context.Context, d *amqp.Delivery, id uuid.UUID) error {
	waiting, cancel := context.WithTimeout(ctx, failover.LongWait)
	defer cancel()
	err := w.handle(ctx, waiting, d)
	timedOut := waiting.Err() != nil && errors.Is(err, context.DeadlineExceeded)
	if !timedOut || errors.Is(err, retry.ErrOwnFault) {
		return err
	}
	w.release(id)
	return nil
}
