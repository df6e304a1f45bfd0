package polling

import (
	"context"
	"slices"
	"time"
	"uuid"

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
	if !l.enqueue(mine) {
		return delivery.Claim{}, context.Canceled
	}
	l.claiming <- struct{}{}
	defer func() { <-l.claiming }()
	if !mine.answered {
		l.answer(ctx)
	}
	return mine.claim, mine.err
}

// enqueue adds a request to the next batch, unless its row has been dropped.
func (l *Loop) enqueue(r *request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.offered[r.id]; s != nil {
		switch s.state {
		case dropped:
			return false
		case waiting:
			s.state = started
			l.lastStarted[s.row.Type] = s.position
		}
	}
	l.asking = append(l.asking, r)
	return true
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
			l.lost(r.id)
		}
	}
}

// lost refreshes the window at once, because the rows behind a lost one are probably stale too.
func (l *Loop) lost(id uuid.UUID) {
	l.LeaveOut(id, lostFor)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reservedAt = time.Time{}
	if l.needsReservation() {
		l.Wake()
	}
}
