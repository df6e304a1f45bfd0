package notify

import (
	"context"
	"time"
	"uuid"
)

// marksPerGrace leaves time for a round of markUnacked to fail.
const marksPerGrace = 4

func (s *service) markInterval() time.Duration { return s.cfg.SweeperGrace / marksPerGrace }

// markUnacked tells the sweepers of all processes which messages wait in this one's lanes. A queue's length does not
// count them, so they would seem lost.
func (s *service) markUnacked(ctx context.Context) error {
	var ids []uuid.UUID
	for _, l := range s.lanes {
		ids = append(ids, l.worker.Unacked(s.markInterval())...)
	}
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	return s.store.MarkUnacked(ctx, ids)
}
