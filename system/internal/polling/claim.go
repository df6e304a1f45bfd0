package polling

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"mailproof/system/delivery"
)

// lostFor is how long a row is left out whose claim was lost. Usually another process has it, and it is no longer due.
// But a transaction that somebody has left open must not make the loop spin.
const lostFor = 500 * time.Millisecond

// request is one call of Claim. Loop.claiming guards its answer.
type request struct {
	id       uuid.UUID
	answered bool
	claim    delivery.Claim
	err      error
}

// Claim claims one row. Calls that come at the same moment share one transaction: the first one claims for all.
// A row that is not won needs no message, because the loop reads it again if it is still due.
func (l *Loop) Claim(ctx context.Context, id uuid.UUID) (delivery.Claim, error) {
	mine := &request{id: id, claim: delivery.Claim{Status: delivery.Pending}}
	l.mu.Lock()
	l.asking = append(l.asking, mine)
	l.mu.Unlock()
	l.claiming <- struct{}{}
	defer func() { <-l.claiming }()
	if !mine.answered {
		l.answer(ctx)
	}
	return mine.claim, mine.err
}

func (l *Loop) answer(ctx context.Context) {
	if l.Emails() > 1 { // those that start at about the same time join the batch
		time.Sleep(time.Millisecond)
	}
	l.mu.Lock()
	batch := l.asking
	l.asking = nil
	l.mu.Unlock()
	ids := make([]uuid.UUID, len(batch))
	for i, r := range batch {
		ids[i] = r.id
		r.answered = true
	}
	won, err := l.cfg.ClaimEach(ctx, ids)
	for _, r := range batch {
		i := slices.IndexFunc(won, func(c delivery.Claim) bool { return c.Row.ID == r.id })
		switch {
		case i >= 0:
			r.claim = won[i]
			won = slices.Delete(won, i, i+1)
		case err != nil:
			r.err = err
		default:
			l.LeaveOut(r.id, lostFor)
		}
	}
}
