package worker

import (
	"context"
	"sync/atomic"

	"mailproof/system/contract"
)

// suspension is the present or the next time in which a lane lacks a server. Its channels are closed in turn.
type suspension struct {
	active       atomic.Bool
	begun, ended chan struct{}
}

func newSuspension() *suspension {
	return &suspension{begun: make(chan struct{}), ended: make(chan struct{})}
}

// SetSuspended lets the lane return each email that it has not claimed, or ends that. Pause its consumers first, or the
// emails come back. Calls must not overlap.
func (w *Worker) SetSuspended(suspended bool) {
	s := w.suspension.Load()
	switch {
	case suspended == s.active.Load():
	case suspended:
		s.active.Store(true)
		close(s.begun)
	default:
		w.suspension.Store(newSuspension())
		close(s.ended)
	}
}

// givesUp ends the repetitions of a statement once s has begun.
func (s *suspension) givesUp(error) bool { return s.active.Load() }

// repeatClaim repeats a claim until Postgres answers.
//
// A claim without an answer may be committed, and only its repetition can then send the email without an unknown outcome.
// So a suspended lane keeps the delivery, and the other processes get a copy of it.
func (w *Worker) repeatClaim(ctx context.Context, j *job, claim func(context.Context) error) error {
	for {
		s := w.suspension.Load()
		err := w.cfg.Retry.Do(ctx, "claim", func(err error) bool { return noRow(err) || s.givesUp(err) }, claim)
		isAnswered := err == nil || noRow(err)
		if isAnswered || !s.givesUp(err) {
			return err
		}
		j.d.LeavePlace()
		if j.d.Queue != contract.QueueChunks { // its chunk is split
			w.cfg.Metrics.Returned(w.lane)
			if err := w.publishCopy(ctx, j.d); err != nil {
				return err
			}
		}
		select {
		case <-s.ended:
		case <-w.stopping.Done():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
