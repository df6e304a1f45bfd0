package worker

import (
	"context"
	"sync/atomic"

	"mailproof/system/contract"
)

// suspension is the present or the next period in which a lane lacks a server. begun is closed first, and then ended.
type suspension struct {
	active       atomic.Bool
	begun, ended chan struct{}
}

func newSuspension() *suspension {
	return &suspension{begun: make(chan struct{}), ended: make(chan struct{})}
}

// SetSuspended suspends or resumes the lane. A suspended lane returns each email that it has not claimed. Pause the
// lane's consumers first, or the emails come back. Calls must not overlap.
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

// givesUp ends the retries of a statement once the suspension has begun.
func (s *suspension) givesUp(error) bool { return s.active.Load() }

// repeatClaim retries a claim until Postgres responds.
//
// A claim without a response may have been committed, and only its retry can then send the email without an unknown
// outcome. So a suspended lane keeps the delivery, and the other processes get a copy of the message.
func (w *Worker) repeatClaim(ctx context.Context, j *job, claim func(context.Context) error) error {
	for {
		s := w.suspension.Load()
		err := w.cfg.Retry.Do(ctx, "claim", func(err error) bool { return noRow(err) || s.givesUp(err) }, claim)
		isAnswered := err == nil || noRow(err)
		if isAnswered || !s.givesUp(err) {
			return err
		}
		j.d.LeavePlace()
		if j.d.Queue != contract.QueueChunks { // the rows of a chunk get their messages when the chunk is split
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
