package sweeper

import (
	"context"
	"errors"
	"time"

	"mailproof/system/platform/retry"
)

// RoundsPerGrace is how often within a grace a process must call [Quick.Round], and mark the messages that it holds.
const RoundsPerGrace = 8

// Quick replaces lost messages after a grace of seconds. It has none of the other duties of a [Sweeper].
//
// It acts only on an empty queue, so a long queue gets no further messages from it. The messages that the queue had are
// then in the windows of processes, which mark their rows within a quarter of the grace. So after half a grace, a row
// without a mark has lost its message. The grace itself is counted in the row: a restart repeats only that half.
//
// For example, with a grace of 8 s a ticket gets a new message after 9 s. If its process restarts just before
// that, the ticket gets it 6 s after the start.
type Quick struct {
	sweeper  *Sweeper
	failures int // of rounds, in a row
}

// NewQuick needs neither Dead, Alerts nor Retention.
func NewQuick(cfg Config) *Quick { return &Quick{sweeper: New(cfg)} }

// Round looks at each lane once. Rounds are frequent, so it returns only some errors of an outage, and each panic.
func (q *Quick) Round(ctx context.Context) error {
	var failed error
	for _, lane := range q.sweeper.cfg.Lanes {
		err := retry.Safely(func() error { return q.recoverLane(ctx, lane) })
		if err != nil { // the marks may have failed too, so they get their time again
			delete(q.sweeper.empty, lane.Type)
		}
		failed = errors.Join(failed, err)
	}
	if failed == nil {
		q.failures = 0
		return nil
	}
	q.failures++
	if _, panicked := errors.AsType[*retry.Panic](failed); panicked || retry.LogWorthy(q.failures) {
		return failed
	}
	return nil
}

func (q *Quick) recoverLane(ctx context.Context, lane Lane) error {
	s := q.sweeper
	ready, _, answered, err := s.announced(ctx, lane)
	if err != nil {
		return err
	}
	if !answered { // the consumers that come next get old messages
		delete(s.empty, lane.Type)
		return nil
	}
	if ready > 0 {
		return nil
	}
	sinceEmpty, known := s.emptyFor(lane.Type, s.cfg.Grace/2)
	if !known {
		return nil
	}
	return s.replace(ctx, lane, max(s.cfg.Grace, sinceEmpty))
}

// Interval is the time between two rounds.
func (q *Quick) Interval() time.Duration { return q.sweeper.cfg.Grace / RoundsPerGrace }
