package worker

import (
	"context"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/sms"
	"mailproof/system/provider"
)

// sendWithinCaps is [Worker.send], unless the SMS is over a cap: that is a permanent failure.
func (w *Worker) sendWithinCaps(ctx context.Context, c *claimed) (result, error) {
	err := w.cfg.Retry.Do(ctx, "count SMS", sms.Refused, func(ctx context.Context) error { return w.caps.Reserve(ctx, c.row) })
	switch {
	case sms.Refused(err):
		return resultOf(provider.Invalid, err), nil
	case err != nil:
		return result{}, err
	}
	res, err := w.send(ctx, c)
	if !res.kind.MayHaveArrived() {
		// If this fails, the attempt stays counted, which exceeds no cap.
		_ = w.cfg.Retry.Do(ctx, "uncount SMS", nil, func(ctx context.Context) error { return w.caps.Release(ctx, c.row) })
	}
	return res, err
}

// expiry translates a row's expires_at to this process's clock. The reference point is the end of the lease, which both
// clocks know.
func expiry(row delivery.Row, leaseEnd time.Time) time.Time {
	if row.ExpiresAt == nil || row.LockedUntil == nil {
		return time.Time{}
	}
	return leaseEnd.Add(row.ExpiresAt.Sub(*row.LockedUntil))
}
