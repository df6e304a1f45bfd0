package worker

import (
	"errors"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/scheduler"
	"mailproof/system/provider"
)

const (
	// postponedSpacing is the mean time between two postponed messages that come back, so that a large backlog of
	// postponed messages does not occupy the lane.
	postponedSpacing = 20 * time.Millisecond
	// spacedAfter is the age from which postponedSpacing applies to a message. A younger message comes back after the
	// shortest retry delay, so that a few seconds of trouble do not delay a large burst by minutes.
	spacedAfter = time.Minute
	// atOnce is the wait of a row that is due again at once. 0 would mean its retry delay.
	atOnce = time.Microsecond
)

func because(reason scheduler.Reason) error { return errors.New("postponed: " + string(reason)) }

// postpone is the result for an email that must wait, in a retry queue or in this process, and loses no attempt.
func postpone(why error, wait time.Duration) result {
	r := resultOf(provider.NotSent, why)
	r.refusal.RetryAfter = wait
	return r
}

// backToLane is postpone for an email that goes on waiting in the lane.
func backToLane(reason scheduler.Reason) result {
	r := postpone(because(reason), atOnce)
	r.stays = true
	return r
}

// postponeSpaced is postpone for a reason that may end at any time.
func (w *Worker) postponeSpaced(row delivery.Row, reason scheduler.Reason) result {
	return postpone(because(reason), w.spacedWait(row))
}

// spacedWait is the shortest retry delay, unless very many emails have waited for long: their returns are then spaced out.
func (w *Worker) spacedWait(row delivery.Row) time.Duration {
	delays := w.cfg.RetryDelays
	amongTickets := row.Type.IsUrgent() && w.class() != budget.Urgent // in monolithd's one lane
	if ageAt(row, row.ChangedAt) < spacedAfter || amongTickets {
		return delays[0]
	}
	now := w.cfg.Now()
	w.returnMu.Lock()
	defer w.returnMu.Unlock()
	wait := min(max(w.lastReturn.Sub(now), 0)+postponedSpacing, delays[len(delays)-1])
	w.lastReturn = now.Add(wait)
	return wakeup.RetryDelay(delays, wait)
}
