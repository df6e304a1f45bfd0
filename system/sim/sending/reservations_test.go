package sending

import (
	"context"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/monolith/polling"
)

// reservation is one monolithd's row of the table email_reservations. world.mu guards it.
type reservation struct {
	store   store
	ids     []uuid.UUID
	expires time.Duration
}

func (s store) newReservation() *reservation {
	r := &reservation{store: s}
	s.w.locked(func() { s.w.reservations = append(s.w.reservations, r) })
	return r
}

func (own *reservation) renew(_ context.Context, r polling.Reservation) (c polling.Conflicts, _ error) {
	w := own.store.w
	own.store.statement(func() {
		for _, other := range w.reservations {
			if other != own && other.expires > w.now() {
				c.Reserved = append(c.Reserved, other.ids...)
			}
		}
		reserved := make(map[uuid.UUID]bool, len(c.Reserved))
		for _, id := range c.Reserved {
			reserved[id] = true
		}
		own.ids = nil
		own.expires = w.now() + r.TTL
		taken := map[contract.MailType]int{}
		for _, id := range r.Window {
			switch e := w.read(w.byID[id]); {
			case !e.row.Due || reserved[id]:
				c.Stale = append(c.Stale, id)
			case taken[e.mailType] < r.Limit:
				taken[e.mailType]++
				own.ids = append(own.ids, id)
			}
		}
	})
	return c, nil
}
