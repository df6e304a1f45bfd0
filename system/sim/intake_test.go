package sim

import (
	"context"
	"errors"
	"slices"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/rowmodel"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/intake/request"
)

// This file is the store as the bridge uses it. The key of a request is the id of its booking.

var errNotUsed = errors.New("notifyd does not call this for a batch of valid events")

// record returns the row of an email, which may still be absent.
func (w *world) record(booking string, of intent) *record {
	id := uuid.UUID{0: booking[0], 1: byte(of)}
	if w.rows[id] != nil {
		return w.rows[id]
	}
	r := &record{id: id, who: booking, key: keyOf(booking, of), generation: int(of), mailType: contract.TicketConfirmation}
	if of == reminder {
		r.generation = 1
		r.mailType = contract.Transactional
	}
	w.rows[id] = r
	return r
}

// upTo returns the rows of a booking up to a generation, also the absent ones.
func (w *world) upTo(booking string, generation int) []*record {
	all := []*record{w.record(booking, firstTicket), w.record(booking, secondTicket), w.record(booking, reminder)}
	return slices.DeleteFunc(all, func(r *record) bool { return r.generation > generation })
}

// hold is [holds.PutRecords].
func (s store) hold(ctx context.Context, records []*kgo.Record) error {
	var named []*record
	for _, r := range records {
		switch h, ok := holds.OfRecord(r); {
		case ok && h.Key != "":
			named = append(named, s.w.record(h.Key, reminder))
		case ok:
			named = append(named, s.w.upTo(h.Booking, h.Generation)...)
		}
	}
	if len(named) == 0 {
		s.w.noteCancellations(records)
		return nil
	}
	return s.step(ctx, "hold", func() {
		s.w.noteCancellations(records)
		for _, r := range named {
			r.Held = !r.Stored
		}
	})
}

func (w *world) insert(r *record, recipient string) (isNew bool) {
	if !r.confirmed {
		r.recipient = recipient
		r.confirmed, r.created = true, time.Now()
		w.reached.overtaking = w.reached.overtaking || r.Stored
	}
	return r.apply(w.model.Insert(r.Row))
}

// cancel stores a cancellation. Only the key that it names gets a tombstone.
func (w *world) cancel(r *record, isNamed bool) (changed bool) {
	r.Held, r.Stored = false, true
	r.clock()
	if r.Status == rowmodel.Absent && !isNamed {
		return false
	}
	return r.apply(w.model.Cancel(r.Row))
}

func (s store) Insert(ctx context.Context, rows []delivery.NewRow) (out []delivery.Inserted, err error) {
	err = s.step(ctx, "insert", func() {
		for _, n := range rows {
			r := s.w.recordWithKey(n.BookingID, n.DedupeKey)
			isNew := s.w.insert(r, n.Recipient)
			out = append(out, delivery.Inserted{ID: r.id, New: isNew, Status: r.row().Status, Published: r.published})
		}
	})
	return out, err
}

// each applies a batch in one step. After an error, the caller learns no result.
func each[I, R any](ctx context.Context, s store, name string, items []I, apply func(I) R) ([]R, error) {
	results := make([]R, len(items))
	err := s.step(ctx, name, func() {
		for i, item := range items {
			results[i] = apply(item)
		}
	})
	if err != nil {
		clear(results)
	}
	return results, err
}

func (s store) CancelEach(ctx context.Context, all []delivery.CancelRequest) ([]delivery.Cancelling, error) {
	return each(ctx, s, "cancel bookings", all, func(c delivery.CancelRequest) (out delivery.Cancelling) {
		for _, r := range s.w.upTo(c.BookingID, c.Generation) {
			isNamed := r.key == c.DedupeKey
			switch changed := s.w.cancel(r, isNamed); {
			case isNamed:
				out.Row, out.Changed = r.row(), changed
			case changed:
				out.Others = append(out.Others, r.row())
			}
		}
		return out
	})
}

func (s store) RequestEach(ctx context.Context, all []delivery.NewRequest) ([]delivery.RequestResult, error) {
	return each(ctx, s, "store requests", all, func(n delivery.NewRequest) delivery.RequestResult {
		r := s.w.record(n.Request.Key, reminder)
		isNew := s.w.insert(r, n.Request.To)
		if isNew && r.Stored {
			s.w.cancel(r, true)
		}
		return delivery.RequestResult{State: delivery.Requested{Row: r.row(), New: isNew}}
	})
}

func (s store) CancelRequestedEach(ctx context.Context, keys []string) ([]delivery.Requested, error) {
	return each(ctx, s, "cancel requests", keys, func(key string) delivery.Requested {
		r := s.w.record(key, reminder)
		s.w.cancel(r, true)
		return delivery.Requested{Row: r.row()}
	})
}

func (store) Cancel(context.Context, delivery.CancelRequest) (delivery.Cancelling, error) {
	return delivery.Cancelling{}, errNotUsed
}

func (store) RequestedEach(context.Context, []string) (map[string]delivery.Requested, error) {
	return nil, errNotUsed
}

// requests is package request without its templates: it hands every event to the real intake.
type requests struct{ *process }

func (requests) Apply(context.Context, contract.RequestEvent, time.Duration) error { return errNotUsed }

func (r requests) ApplyEach(ctx context.Context, events []contract.RequestEvent, _ time.Duration) ([]error, error) {
	batch := make([]request.Event, len(events))
	for i, e := range events {
		batch[i] = request.Event{Request: e.Notification, Cancel: e.EventType == contract.NotificationCancelled}
	}
	in := request.Intake{Store: store(r), Wake: func(contract.MailType) {}, Alerts: r, Metrics: count, Log: quiet, Timeout: statementTimeout}
	_, err := in.Apply(ctx, batch)
	return make([]error, len(events)), err
}

func (r *record) isUnannounced() bool {
	return r.mailType == contract.Transactional && r.Status.Waiting() && !r.published
}

// announce starts the announcer if a request lacks its wake-up message.
func (w *world) announce() bool {
	p := w.procs[announcerN]
	for _, r := range w.rows {
		if r.isUnannounced() && !p.isBusy() {
			p.start(0, "announcer", p.run)
			return true
		}
	}
	return false
}

// announce stands in for a round of package sendafter, which needs the real store.
func (s store) announce(ctx context.Context, messages wakeup.Publisher) error {
	rows, err := s.pick(ctx, "scheduled", (*record).isUnannounced)
	if err != nil || len(rows) == 0 {
		return err
	}
	if err := messages.Publish(ctx, wakeup.Messages(rows)...); err != nil {
		return err
	}
	var ids []uuid.UUID
	for _, row := range rows {
		ids = append(ids, row.ID)
	}
	return s.MarkPublished(ctx, ids)
}
