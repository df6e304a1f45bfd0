package worker

import (
	"context"
	"slices"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
)

// filterFor is how long a lane filters its messages after it has met a message whose row needed no provider.
const filterFor = 10 * time.Second

// filter ends the rows that need no provider, so that they do not wait in the lane for a permit and a connection. It
// returns the ids of the other rows. The messages of the ended rows may be acked: their alerts and dead letters exist.
// After any error, filter returns all ids, and leaves those rows to their claims.
func (w *Worker) filter(ctx context.Context, ids ...uuid.UUID) []uuid.UUID {
	if w.cfg.EndUnsendable == nil || w.suspension.Load().active.Load() {
		return ids
	}
	var settled []delivery.Row
	err := w.cfg.Retry.Do(ctx, "cancel", w.suspension.Load().givesUp, func(ctx context.Context) (err error) {
		settled, err = w.cfg.EndUnsendable(ctx, ids)
		return err
	})
	if err == nil {
		err = w.publishFollowUps(ctx, settled)
	}
	if err != nil {
		return ids
	}
	ended := map[uuid.UUID]bool{}
	for _, row := range settled {
		ended[row.ID] = true
		w.noteSettled()
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id uuid.UUID) bool { return ended[id] })
}

// publishFollowUps publishes what settled rows may still lack. The expired emails of a campaign share one alert.
func (w *Worker) publishFollowUps(ctx context.Context, rows []delivery.Row) error {
	raised := map[alerts.Alert]bool{}
	for _, row := range rows {
		if row.Status == delivery.Dead && row.DLQPublishedAt != nil {
			continue
		}
		if row.Status == delivery.Expired {
			alert := dlq.Alert(alerts.MailExpired, row)
			if raised[alert] {
				continue
			}
			raised[alert] = true
		}
		if err := w.publishFollowUp(ctx, row); err != nil {
			return err
		}
	}
	return nil
}

// noteSettled counts a message whose row needed no provider.
func (w *Worker) noteSettled() {
	w.cfg.Metrics.Claim(w.lane, "settled")
	w.lastSettled.Store(new(time.Now()))
}

// needsFilter reports whether a message is worth the filter's SQL statement. An ordinary ticket is not: rows that need
// no provider come in bursts, and the claim of the first such row shows that a burst has begun.
func (w *Worker) needsFilter(j *job) bool {
	if j.d.Queue == contract.QueueChunks { // one statement has filtered its whole chunk
		return false
	}
	last := w.lastSettled.Load()
	isInRun := last != nil && time.Since(*last) < filterFor
	if isInRun || w.cfg.Type == contract.Marketing {
		return true
	}
	w.dispatcher.mu.Lock()
	defer w.dispatcher.mu.Unlock()
	return w.state.Paused // a paused lane makes no claims
}
