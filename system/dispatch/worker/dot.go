package worker

import (
	"context"
	"errors"
	"fmt"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// errDotNotConfirmed stops a send whose final dot is late, and whose lease could not be extended: the log reader may
// have given the row to another worker.
var errDotNotConfirmed = errors.New("the final dot is late, and the lease was not extended")

// checkBeforeDot returns nil if the worker may complete the email. The server is waiting for the email's end.
func (w *Worker) checkBeforeDot(c *claimed, lease held) error {
	if w.cfg.Now().Before(lease.until) && w.isDotLate(c.row, lease) {
		if err := w.confirmLateDot(c); err != nil {
			return fmt.Errorf("%w: %w", errDotNotConfirmed, err)
		}
	}
	if !w.cfg.Now().Before(lease.until) {
		return ErrLeaseOver
	}
	return c.watch.sending.Err()
}

// isDotLate reports that [delivery.DotWindow] may have passed since the row's claim. It ignores the watch's extensions,
// which may be older than the server's transaction.
func (w *Worker) isDotLate(row delivery.Row, lease held) bool {
	if row.Channel != contract.Email {
		return false
	}
	claimedAt := lease.since
	if row.LockedUntil != nil { // a claim whose response was lost is older than the repetition that has returned it
		claimedAt = lease.until.Add(-row.LockedUntil.Sub(row.ChangedAt))
	}
	now := w.cfg.Now()
	// The monotonic clock stands still while the machine is suspended. A step of the wall clock costs only a statement.
	elapsed := max(now.Sub(lease.since), now.Sub(claimedAt), now.Round(0).Sub(lease.since))
	return elapsed >= delivery.DotWindow
}

// confirmLateDot extends the lease. One extension is enough however long it takes, because the server's log has an open
// transaction by now. Without Postgres the worker soon gives up, because that transaction keeps the email from all others.
func (w *Worker) confirmLateDot(c *claimed) error {
	began := w.cfg.Now()
	giveUp := func(err error) bool { return notHeld(err) || w.cfg.Now().Sub(began) >= delivery.DotWindow }
	return w.cfg.Retry.Do(c.watch.sending, "extend the lease", giveUp, func(ctx context.Context) error {
		_, err := w.cfg.Store.Extend(ctx, c.row.ID, c.row.Token)
		return err
	})
}
