package sim

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/rowmodel"
)

// record is a row of the model, with the times and names that the model leaves out.
type record struct {
	rowmodel.Row
	email
	id, claim   uuid.UUID
	who, key    string
	recipient   string // as the bridge has stored it
	generation  int
	mailType    contract.MailType
	until, next time.Time
	rendered    []byte
	published   bool
	version     int64
	created     time.Time
	changed     time.Time
	rescued     time.Time
}

// email is what the customer, the mail server and the database saw, without the row's counters.
type email struct {
	confirmed bool // its event was stored
	cancelled bool // the bridge has received its cancellation
	accepted  bool // a 250 is on record
	rejected  bool // the mail server answered 550
	attempts  []*attempt
	sentAt    time.Time
}

type attempt struct {
	email  *record
	stored bool // the mail server has the email
	unsure bool // a fault keeps its outcome from being known
}

func (a *attempt) store(w *world) {
	a.stored, a.email.sentAt = true, time.Now()
	copies, unsure := 0, 0
	for _, b := range a.email.attempts {
		if b.stored {
			copies++
		}
		if b.unsure {
			unsure++
		}
	}
	switch {
	case copies > 1 && w.Policy == string(delivery.AtMostOnce):
		w.violation("duplicate: %d emails under at-most-once", copies)
	case copies > 1+unsure: // under idempotent the mail server drops them, and yet nothing asked for them
		w.violation("duplicate: %d emails, and the outcome of %d attempts was unknown", copies, unsure)
	}
}

// clock tells the model what time it is.
func (r *record) clock() {
	now := time.Now()
	r.Over = r.Status == rowmodel.Sending && now.After(r.until)
	r.Due = r.Status.Waiting() && !now.Before(r.next)
}

func (r *record) apply(m rowmodel.Row, ok bool) bool {
	if ok {
		r.Row, r.changed = m, time.Now()
		r.version++
	}
	return ok
}

func (r *record) row() delivery.Row {
	out := delivery.Row{
		ID: r.id, DedupeKey: r.key, BookingID: r.who, Type: r.mailType, Channel: contract.Email,
		Recipient: r.recipient, Payload: []byte(`{}`), Status: delivery.Status(rowmodel.Names[r.Status]), Generation: r.generation,
		Attempts: int(r.Attempts), AttemptLimit: int(r.Limit), Token: int64(r.Token), Unresolved: int(r.Unresolved),
		CancelAsked: r.Cancel, LateAccepted: r.Late, Rendered: r.rendered, CreatedAt: r.created, ChangedAt: r.changed, Version: r.version,
	}
	if r.DLQPublished {
		out.DLQPublishedAt = &r.changed
	}
	return out
}

// store is one process's connection to the rows. Each call is a step of the schedule.
type store struct{ *process }

func (s store) MarkPublished(ctx context.Context, ids []uuid.UUID) error {
	return s.step(ctx, "stamp published", func() {
		for _, id := range ids {
			s.w.rows[id].published = true
		}
	})
}

func (s store) Claim(ctx context.Context, id, claimID uuid.UUID) (c delivery.Claim, err error) {
	r := s.w.rows[id]
	if r == nil {
		return c, delivery.ErrNoRow // the question whether the database works
	}
	err = s.step(ctx, "claim "+r.key, func() {
		for range 2 { // see delivery.Store.Claim
			r.clock()
			if r.apply(s.w.model.Claim(r.Row)) {
				s.won(ctx, r, claimID)
			}
			left := time.Until(r.until)
			own := r.Status == rowmodel.Sending && r.claim == claimID
			c = delivery.Claim{Status: r.row().Status, Token: int64(r.Token), Attempts: int(r.Attempts)}
			switch {
			case own && left > 0 && !r.Cancel && !r.Late:
				row := r.row()
				c.Row, c.LeaseLeft = &row, left
				s.slot[slotOf(ctx)].attempt = r.attempts[len(r.attempts)-1]
				return
			case own:
				r.apply(s.w.model.Transient(r.Row, r.Token, true))
				r.next = time.Now()
				continue
			case r.apply(s.w.model.CancelCampaign(r.Row)): // a stored cancellation had not reached the row
				c.Status, c.Wait = r.row().Status, time.Millisecond
			case r.Status == rowmodel.Sending && r.apply(s.w.model.LeaseOver(r.Row)):
				c.Status = r.row().Status
			case r.Status == rowmodel.Sending:
				c.Wait = max(left, time.Millisecond)
			case r.Status.Waiting():
				c.Wait = max(time.Until(r.next), time.Millisecond)
			}
			return
		}
	})
	return c, err
}

func (s store) EndUnsendable(ctx context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
	return s.pick(ctx, "filter", func(r *record) bool {
		if !slices.Contains(ids, r.id) {
			return false
		}
		if r.Status.Waiting() {
			r.apply(s.w.model.CancelCampaign(r.Row))
		}
		return r.row().Status.Settled()
	})
}

// won notes an attempt, and whether there was a reason for it.
func (s store) won(ctx context.Context, r *record, claimID uuid.UUID) {
	r.claim, r.until = claimID, time.Now().Add(lease)
	switch {
	case r.accepted:
		s.w.violation("needless: claimed although a 250 is on record")
	case r.cancelled:
		s.w.violation("cancelled: claimed although the bridge had received the cancellation")
	}
	r.attempts = append(r.attempts, &attempt{email: r})
}

func (s store) StoreRendered(ctx context.Context, id uuid.UUID, token int64, b []byte) (out []byte, err error) {
	r, held := s.w.rows[id], true
	err = s.step(ctx, "store mail", func() {
		if held = r.Status == rowmodel.Sending && int64(r.Token) == token; held && r.rendered == nil {
			r.rendered = b
		}
		out = r.rendered
	})
	if err == nil && !held {
		err = delivery.ErrNotHeld
	}
	return out, err
}

func (s store) Extend(ctx context.Context, id uuid.UUID, token int64) (left time.Duration, err error) {
	held := false
	err = s.step(ctx, "extend", func() {
		r := s.w.rows[id] // not before: a timer calls this beside other steps
		if held = r.apply(s.w.model.Extend(r.Row, uint8(token))); held {
			r.until = time.Now().Add(lease)
		}
	})
	if err == nil && !held {
		err = delivery.ErrNotHeld
	}
	return lease, err
}

func (s store) transition(ctx context.Context, name string, id uuid.UUID, retry time.Duration, f func(rowmodel.Row) (rowmodel.Row, bool)) (out delivery.Outcome, err error) {
	r := s.w.rows[id]
	err = s.step(ctx, name, func() {
		r.clock()
		out.Applied = r.apply(f(r.Row))
		if out.Applied && r.Status == rowmodel.Failed {
			if retry == 0 {
				retry = delays[min(max(int(r.Attempts), 1), len(delays))-1]
			}
			out.Wait, r.next = retry, time.Now().Add(retry)
		}
		out.Row = r.row()
		s.slot[slotOf(ctx)].attempt = nil
	})
	return out, err
}

func (s store) Accepted(ctx context.Context, id uuid.UUID, token int64, _ string) (delivery.Outcome, error) {
	flagged := false
	out, err := s.transition(ctx, "accepted", id, 0, func(r rowmodel.Row) (rowmodel.Row, bool) {
		s.w.rows[id].accepted = true
		if m, ok := s.w.model.Accepted(r, uint8(token)); ok {
			return m, ok
		}
		m, ok := s.w.model.AcceptedLate(r, uint8(token))
		flagged = ok && m.Status == rowmodel.Sending
		return m, ok
	})
	out.Applied, out.Flagged = out.Applied && !flagged, flagged
	return out, err
}

func (s store) Transient(ctx context.Context, id uuid.UUID, token int64, f delivery.Refusal) (delivery.Outcome, error) {
	return s.transition(ctx, "transient", id, f.RetryAfter, func(r rowmodel.Row) (rowmodel.Row, bool) { return s.w.model.Transient(r, uint8(token), f.Free) })
}

func (s store) Permanent(ctx context.Context, id uuid.UUID, token int64, _ delivery.Refusal) (delivery.Outcome, error) {
	return s.transition(ctx, "permanent", id, 0, func(r rowmodel.Row) (rowmodel.Row, bool) { return s.w.model.Permanent(r, uint8(token)) })
}

func (s store) Ambiguous(ctx context.Context, id uuid.UUID, token int64, _ string) (delivery.Outcome, error) {
	return s.transition(ctx, "ambiguous", id, 0, func(r rowmodel.Row) (rowmodel.Row, bool) { return s.w.model.Ambiguous(r, uint8(token)) })
}

func (s store) Get(ctx context.Context, id uuid.UUID) (row delivery.Row, err error) {
	err = s.step(ctx, "get", func() { row = s.w.rows[id].row() })
	return row, err
}

func (s store) MarkDLQPublished(ctx context.Context, rows []delivery.Row) error {
	return s.step(ctx, "stamp letter", func() {
		for _, row := range rows {
			if r := s.w.rows[row.ID]; r.version == row.Version {
				r.Row, _ = s.w.model.MarkDLQPublished(r.Row, r.Deaths)
			}
		}
	})
}

// pick returns the rows of a question of the sweeper.
func (s store) pick(ctx context.Context, name string, f func(*record) bool) (out []delivery.Row, err error) {
	err = s.step(ctx, name, func() {
		for _, r := range s.w.sorted() {
			if r.clock(); f(r) {
				out = append(out, r.row())
			}
		}
	})
	return out, err
}

func (w *world) sorted() (out []*record) {
	for _, r := range w.rows {
		if r.Status != rowmodel.Absent {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b *record) int { return slices.Compare(a.id[:], b.id[:]) })
	return out
}

func (s store) LeaseOver(ctx context.Context, _ int) ([]delivery.Row, error) {
	return s.pick(ctx, "lease over", func(r *record) bool { return r.apply(s.w.model.LeaseOver(r.Row)) })
}

func (s store) CountDue(ctx context.Context, t contract.MailType) (int64, error) {
	rows, err := s.pick(ctx, "count due", func(r *record) bool { return r.Due && r.mailType == t })
	return int64(len(rows)), err
}

func (s store) OverdueIn(ctx context.Context, t contract.MailType, grace time.Duration, _ int) ([]delivery.Row, error) {
	return s.pick(ctx, "overdue", func(r *record) bool {
		since := r.next
		if r.Over {
			since = r.until
		}
		found := r.mailType == t && (r.Due || r.Over) && time.Since(latest(since, r.rescued)) >= grace && time.Since(r.changed) >= grace
		if found {
			r.rescued = time.Now()
		}
		return found
	})
}

func (s store) DeadUnpublished(ctx context.Context, old time.Duration, _ int) ([]delivery.Row, error) {
	return s.pick(ctx, "unstamped", func(r *record) bool {
		return r.Status == rowmodel.Dead && !r.DLQPublished && time.Since(r.changed) >= old
	})
}

func (s store) UnknownRows(ctx context.Context, after delivery.After, _ int) ([]delivery.Row, error) {
	return s.pick(ctx, "unknown rows", func(r *record) bool { return r.Status == rowmodel.Unknown && r.changed.After(after.ChangedAt) })
}

func (s store) ByIDs(ctx context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
	return s.pick(ctx, "rows by id", func(r *record) bool { return slices.Contains(ids, r.id) })
}

func (store) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (store) Expire(context.Context, int) ([]delivery.Row, error) { return nil, nil }

func (store) DeleteFinished(context.Context, time.Duration, int) (int64, error) { return 0, nil }

// judge compares the end of a run with what the customers wanted, and with what the mail
// server has.
func (w *world) judge() string {
	for i, events := range w.Customers {
		for _, letter := range events {
			asked := letters[letter].asks
			if asked == 0 {
				continue
			}
			if r := w.record(strconv.Itoa(i), asked); !r.confirmed || r.Status == rowmodel.Absent {
				return fmt.Sprintf("lost: no row for the %s of booking %d", letters[letter].name, i)
			}
		}
	}
	for _, r := range w.sorted() {
		wrong := r.judge(w.alerts)
		if wrong == "" && r == w.record(r.who, firstTicket) && w.undisturbed(r.who) && r.sentAt.After(w.began) {
			wrong = "late: a fault of another customer delayed the email"
		}
		if wrong != "" {
			return fmt.Sprintf("%s (%s is %s)", wrong, r.key, rowmodel.Names[r.Status])
		}
	}
	return ""
}

// undisturbed reports whether the customer's first event arrives at the start, and all faults
// concern only the emails of others.
func (w *world) undisturbed(who string) bool {
	shared := []kind{outage, notAllowed, pauses, dies, slow, loses}
	return w.Customers[who[0]-'0'][0] == 'c' && !slices.ContainsFunc(w.Faults, func(f fault) bool {
		return f.Who == who || f.Who == "bridge" || slices.Contains(shared, f.Kind)
	})
}

func (r *record) judge(raised map[string]bool) string {
	copies := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.stored })
	unsure := slices.ContainsFunc(r.attempts, func(a *attempt) bool { return a.unsure })
	switch r.Status {
	case rowmodel.Sent:
		if !copies {
			return "lost: no email arrived"
		}
	case rowmodel.Cancelled:
		if !r.cancelled {
			return "lost: nobody cancelled"
		}
		if copies {
			return "untrue: an email arrived"
		}
	case rowmodel.Dead:
		switch {
		case copies:
			return "untrue: an email arrived"
		case r.cancelled:
			return "untrue: the customer cancelled"
		case !r.rejected && len(r.attempts) <= len(delays):
			return "lost: given up without a reason"
		case !r.DLQPublished || !raised[string(alerts.MailDead)+" "+r.key]:
			return "lost: no operator knows"
		}
	case rowmodel.Unknown:
		switch {
		case !unsure:
			return "lost: unknown without a reason"
		case !raised[string(alerts.MailUnknown)+" "+r.key]:
			return "lost: no operator knows"
		}
	default:
		return "lost: nobody handles the email"
	}
	return ""
}
