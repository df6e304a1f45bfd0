package delivery

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// Intake makes the rows that events ask for, and cancels those of a booking (cancel.go, late.go).
type Intake struct {
	table
	maxAttempts int
	tooLate     string // the statement that reports a cancellation as too late; "" where no events are written
}

func (s Intake) on(tx table) Intake {
	s.table = tx
	return s
}

// NewRow is an email that should be sent.
type NewRow struct {
	DedupeKey  string
	BookingID  string
	CampaignID string // empty when the email belongs to none
	EventID    string
	Type       contract.MailType
	Channel    contract.Channel
	Recipient  string
	Payload    []byte // JSON; empty means {}
	Generation int
	SendAfter  *time.Time
	ExpiresAt  *time.Time
	// Stale is set for an event that came too late to be sent: its row is
	// EXPIRED from the start and keeps the key taken (A2-13).
	Stale bool
	// Scheduled is set if the email was requested for a later time, which may have passed since: see [Sweeps.ScheduledBy].
	Scheduled bool
	// OccurredAt is the time of its event; zero means now. If the recipient was erased since, the row is CANCELLED
	// from the start, without its recipient and payload.
	OccurredAt time.Time
}

// Inserted returns the row that [Intake.Insert] made under this id, without its state.
func (r NewRow) Inserted(id uuid.UUID) Row {
	return Row{
		ID: id, DedupeKey: r.DedupeKey, BookingID: r.BookingID, EventID: &r.EventID,
		Type: r.Type, Channel: r.Channel, Recipient: r.Recipient, Payload: r.Payload, Generation: r.Generation,
	}
}

func (r NewRow) validate() error {
	switch {
	case r.DedupeKey == "":
		return fmt.Errorf("event %q: dedupe key is empty", r.EventID)
	case r.EventID == "":
		return fmt.Errorf("%s: event id is empty", r.DedupeKey)
	case r.Generation < 1:
		return fmt.Errorf("%s: generation %d is below 1", r.DedupeKey, r.Generation)
	}
	return nil
}

// Inserted says what an insert found.
type Inserted struct {
	ID        uuid.UUID
	New       bool // this call made the row
	Status    Status
	Published bool // the row is marked as published
	Scheduled bool // it has a send_after: [Sweeps.Scheduled] returns it when it is due
	// Clash is set when the event id belongs to a row with another dedupe key:
	// one event asked for two emails, and this one has no row. The caller parks
	// the event.
	Clash bool
	// OtherContent and OtherTime are set when the row of a campaign's email exists with another
	// payload, or another send_after or expires_at. The row is not changed.
	OtherContent, OtherTime bool
}

// NeedsMessage reports whether a message must be published for the row now.
func (i Inserted) NeedsMessage() bool {
	return i.Status.Waiting() && !i.Published && !i.Scheduled && !i.Clash
}

// Insert makes the rows that do not exist yet, and says for each input, in
// order, which row there is now (E1–E3 of A2-10). Two callers with the same
// key: the second waits for the first's transaction, then finds its row
// (A2-11). A campaign that has lost a row gets no new one, but [ErrCampaignPurged].
func (s Intake) Insert(ctx context.Context, rows []NewRow) ([]Inserted, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	in, err := newColumns(rows)
	if err != nil {
		return nil, fmt.Errorf("insert: %w", err)
	}
	res, err := s.db.Query(ctx, s.statement(sqlInsert), s.maxAttempts, binary(in.ids), in.keys, in.bookings, in.campaigns, in.events,
		in.types, in.channels, in.recipients, in.payloads, in.stale, in.generations, in.sendAfter, in.expiresAt, in.scheduled,
		in.erasureKeys, in.occurredAt)
	if err != nil {
		return nil, fmt.Errorf("insert %d notifications: %w", len(rows), err)
	}
	made, err := pgx.CollectRows(res, pgx.RowToStructByPos[madeRow])
	if err != nil {
		return nil, fmt.Errorf("insert %d notifications: %w", len(rows), err)
	}
	statuses := make(map[uuid.UUID]Status, len(made))
	for _, row := range made {
		statuses[row.ID] = row.Status
	}
	out := make([]Inserted, len(rows))
	var others []int
	for i, id := range in.ids {
		status, isNew := statuses[id]
		if !isNew {
			others = append(others, i)
			continue
		}
		out[i] = Inserted{ID: id, New: true, Status: status, Scheduled: rows[i].SendAfter != nil}
	}
	if len(others) == 0 {
		return out, nil
	}
	return out, s.lookAtInserted(ctx, rows, others, out)
}

// madeRow is what the insert statement returns.
type madeRow struct {
	ID     uuid.UUID
	Status Status
}

// lookAtInserted fills in the existing rows that the insert conflicted with.
func (s Intake) lookAtInserted(ctx context.Context, rows []NewRow, others []int, out []Inserted) error {
	keys := make([]string, len(others))
	events := make([]string, len(others))
	for j, i := range others {
		keys[j], events[j] = rows[i].DedupeKey, rows[i].EventID
	}
	found, err := s.rows(ctx, sqlInsertLook, keys, events)
	if err != nil {
		return fmt.Errorf("insert: look at %d existing rows: %w", len(others), err)
	}
	byKey, byEvent := map[string]Row{}, map[string]Row{}
	for _, r := range found {
		byKey[r.DedupeKey] = r
		if r.EventID != nil {
			byEvent[*r.EventID] = r
		}
	}
	madeBy := map[uuid.UUID]int{}
	for i, inserted := range out {
		if inserted.New {
			madeBy[inserted.ID] = i
		}
	}
	var late lateRequests
	for _, i := range others {
		r, ok := byKey[rows[i].DedupeKey]
		clash := !ok || madeBy[r.ID] > i // a later input got the key, so it was free
		if clash {
			r, ok = byEvent[rows[i].EventID]
		}
		if !ok && rows[i].CampaignID != "" { // the insert has left the row out, or the row was deleted meanwhile
			return ErrCampaignPurged
		}
		if !ok {
			// The conflicting row was deleted meanwhile.
			return fmt.Errorf("insert %s: neither new nor found, try again", rows[i].DedupeKey)
		}
		out[i] = Inserted{ID: r.ID, Status: r.Status, Published: r.PublishedAt != nil, Scheduled: r.SendAfter != nil, Clash: clash}
		out[i].OtherContent, out[i].OtherTime = campaignDiffers(rows[i], r)
		late.add(r, rows[i])
	}
	return s.noteLateRequests(ctx, late)
}

// insertColumns are the arrays that the insert statement takes, one element for
// each row.
type insertColumns struct {
	ids                                                           []uuid.UUID
	keys, bookings, events, types, channels, recipients, payloads []string
	campaigns, erasureKeys                                        []*string
	stale, scheduled                                              []bool
	generations                                                   []int
	sendAfter, expiresAt                                          []*time.Time
	occurredAt                                                    []time.Time
}

func newColumns(rows []NewRow) (insertColumns, error) {
	var c insertColumns
	for _, r := range rows {
		if err := r.validate(); err != nil {
			return c, err
		}
		// Ordered by time, so that new keys land on the same index pages.
		id := uuid.NewV7()
		payload := string(r.Payload)
		if payload == "" {
			payload = "{}"
		}
		c.ids = append(c.ids, id)
		c.keys = append(c.keys, r.DedupeKey)
		c.bookings = append(c.bookings, r.BookingID)
		c.campaigns = append(c.campaigns, nilIfEmpty(r.CampaignID))
		c.events = append(c.events, r.EventID)
		c.types = append(c.types, string(r.Type))
		c.channels = append(c.channels, string(r.Channel))
		c.recipients = append(c.recipients, r.Recipient)
		c.payloads = append(c.payloads, payload)
		c.stale = append(c.stale, r.Stale)
		c.scheduled = append(c.scheduled, r.Scheduled)
		c.generations = append(c.generations, r.Generation)
		c.sendAfter = append(c.sendAfter, r.SendAfter)
		c.expiresAt = append(c.expiresAt, r.ExpiresAt)
		c.erasureKeys = append(c.erasureKeys, r.erasureKey())
		c.occurredAt = append(c.occurredAt, r.OccurredAt)
	}
	return c, nil
}

func nilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// MarkPublished records that the broker confirmed a message for each row. It
// may be repeated.
func (s Intake) MarkPublished(ctx context.Context, ids []uuid.UUID) error {
	if len(ids) == 0 {
		return nil
	}
	if _, err := s.db.Exec(ctx, sqlMarkPublished, binary(ids)); err != nil {
		return fmt.Errorf("mark %d rows as published: %w", len(ids), err)
	}
	return nil
}

// MarkWaiting is MarkPublished for those of the rows that still wait. It leaves out locked rows, and those
// that have got a send_after meanwhile, because they need another message.
func (s Intake) MarkWaiting(ctx context.Context, ids []uuid.UUID) error {
	if _, err := s.db.Exec(ctx, sqlMarkWaiting, binary(ids)); err != nil {
		return fmt.Errorf("mark %d waiting rows as published: %w", len(ids), err)
	}
	return nil
}
