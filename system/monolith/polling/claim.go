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

// patience is how long an outcome waits for the end of a transaction, which may hang on a lock or on a lost connection.
const patience = 50 * time.Millisecond

// A transaction waits for further requests in steps of gatherFor: once, or in a backlog up to maxGathers times.
const gatherFor, maxGathers = time.Millisecond, 3

// request is one call of Claim or Record. Its results are set before answered is closed.
type request struct {
	id       uuid.UUID
	accepted *delivery.Acceptance // nil in a claim
	answered chan struct{}

	claim   delivery.Claim
	err     error
	outcome *delivery.Outcome
}

// Claim claims one row. Calls that come at the same moment share one transaction: the first one claims for all.
// A row that is not won needs no message, because the loop reads it again if it is still due.
func (l *Loop) Claim(ctx context.Context, id uuid.UUID) (delivery.Claim, error) {
	mine := &request{id: id, answered: make(chan struct{}), claim: delivery.Claim{Status: delivery.Pending}}
	if !l.enqueue(mine) {
		return delivery.Claim{}, context.Canceled
	}
	l.await(ctx, mine, nil)
	return mine.claim, mine.err
}

// Record lets an accepted email share the transaction of the next claims, if the process has a backlog. If it returns nil,
// the caller must record the outcome alone.
func (l *Loop) Record(ctx context.Context, accepted delivery.Acceptance) *delivery.Outcome {
	if l.Emails() <= backlogWorkers {
		return nil
	}
	mine := &request{id: accepted.ID, accepted: &accepted, answered: make(chan struct{})}
	l.enqueue(mine)
	l.await(ctx, mine, time.After(patience))
	return mine.outcome
}

// await returns when a request is answered, or is withdrawn because no transaction has taken it in time.
func (l *Loop) await(ctx context.Context, mine *request, impatient <-chan time.Time) {
	select {
	case <-mine.answered:
	case <-impatient:
		if !l.withdraw(mine) {
			<-mine.answered
		}
	case l.claiming <- struct{}{}:
		defer func() { <-l.claiming }()
		select {
		case <-mine.answered:
		default:
			l.answer(ctx, l.gather())
		}
	}
}

func (l *Loop) withdraw(r *request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.asking, r)
	if i >= 0 {
		l.asking = slices.Delete(l.asking, i, i+1)
	}
	return i >= 0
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

// gather returns the next batch. The emails that start or end at about the same time join it.
func (l *Loop) gather() []*request {
	l.mu.Lock()
	defer l.mu.Unlock()
	waits := min(len(l.offered)-1, 1)
	if len(l.offered) > backlogWorkers {
		waits = maxGathers
	}
	for ; waits > 0 && len(l.asking) < backlogWorkers; waits-- {
		l.mu.Unlock()
		time.Sleep(gatherFor)
		l.mu.Lock()
	}
	batch := l.asking
	l.asking = nil
	return batch
}

func (l *Loop) answer(ctx context.Context, batch []*request) {
	var ids []uuid.UUID
	var accepted []delivery.Acceptance
	for _, r := range batch {
		defer close(r.answered) // also after a panic
		if r.accepted != nil {
			accepted = append(accepted, *r.accepted)
		} else {
			ids = append(ids, r.id)
		}
	}
	recorded, won, err := l.cfg.Exchange(ctx, accepted, ids)
	for _, r := range batch {
		i := slices.IndexFunc(won, func(c delivery.Claim) bool { return c.Row.ID == r.id })
		switch {
		case r.accepted != nil:
			if len(recorded) > 0 {
				r.outcome = recorded[0]
				recorded = recorded[1:]
			}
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
