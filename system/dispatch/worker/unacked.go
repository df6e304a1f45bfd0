package worker

import (
	"context"
	"sync"
	"time"
	"uuid"

	"mailproof/system/platform/amqp"
)

// unackedSet is the deliveries that a lane is handling.
type unackedSet struct {
	mu         sync.Mutex
	deliveries map[*amqp.Delivery]unackedRows
}

type unackedRows struct {
	ids   []uuid.UUID
	since time.Time
}

func (u *unackedSet) add(d *amqp.Delivery, ids ...uuid.UUID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.deliveries == nil {
		u.deliveries = map[*amqp.Delivery]unackedRows{}
	}
	u.deliveries[d] = unackedRows{ids: ids, since: time.Now()}
}

func (u *unackedSet) remove(d *amqp.Delivery) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.deliveries, d)
}

// Unacked returns the rows whose messages the lane has held for at least minAge: see [delivery.Attempts.MarkUnacked].
func (w *Worker) Unacked(minAge time.Duration) (ids []uuid.UUID) {
	w.unacked.mu.Lock()
	defer w.unacked.mu.Unlock()
	for _, rows := range w.unacked.deliveries {
		if time.Since(rows.since) >= minAge {
			ids = append(ids, rows.ids...)
		}
	}
	return ids
}

// markDelayed tells the sweepers that m returns later than its row is due. Without that, the row gets a second message.
func (w *Worker) markDelayed(ctx context.Context, m amqp.Message, delay time.Duration) {
	if w.cfg.MarkDelayed == nil {
		return
	}
	_, id, err := decode(m.Body)
	if err == nil {
		err = w.cfg.MarkDelayed(ctx, id, delay)
	}
	if err != nil && ctx.Err() == nil {
		w.cfg.Log.Warn("retry delay not recorded, the sweeper may publish a second message", "error", err)
	}
}
