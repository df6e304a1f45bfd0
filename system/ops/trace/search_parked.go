package trace

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
)

// ParkedEvent is one without its body.
type ParkedEvent struct {
	ID          int64
	Key         []byte
	Reason      string
	ParkedAt    time.Time
	BookingID   string
	Generation  int
	DiscardedAt *time.Time
	DiscardedBy string
	Hold        *holds.Hold `db:"-"` // what it cancels
}

func (e ParkedEvent) isOpenCancellation() bool { return e.Hold != nil && e.DiscardedAt == nil }

const (
	// ParkedColumns are the fields of a [ParkedEvent].
	ParkedColumns = `id, record_key, reason, parked_at, coalesce(booking_id, ''), coalesce(generation, 0), decided_at, coalesce(actor, '')`

	// ParkedSQL returns the open events that have one of the [Query.ParkedArgs] and then the discarded ones, each the newest
	// first, at most $4. The booking ($3) of a cancellation may have been only in its headers.
	// The index parked_events_names serves only the default collation.
	ParkedSQL = `-- parked_about
SELECT ` + ParkedColumns + ` FROM parked_events
WHERE id = ANY(ARRAY(
  SELECT id FROM parked_events WHERE parked_names(record_key, body) && ARRAY(
    SELECT encode(name, 'escape') FROM unnest($1::bytea[]) AS name
    UNION ALL
    SELECT lower(encode(address, 'escape') COLLATE "C") FROM unnest($2::bytea[]) AS address) COLLATE "default"
  UNION ALL
  SELECT id FROM parked_events WHERE booking_id = $3 AND decided_at IS NULL))
  AND decision IS DISTINCT FROM 'replayed'
ORDER BY decided_at DESC NULLS FIRST, id DESC LIMIT $4`
)

// Parked returns the open and the discarded events that a search finds.
func (t Tracer) Parked(ctx context.Context, q Query, limit int) ([]ParkedEvent, error) {
	if t.Monolith {
		return nil, nil
	}
	return ReadParked(ctx, t.Audit.DB, ParkedSQL, append(q.ParkedArgs(), q.Text, limit)...)
}

// ReadParked runs a statement that returns [ParkedColumns], and adds what each event cancels.
func ReadParked(ctx context.Context, db delivery.DB, sql string, args ...any) ([]ParkedEvent, error) {
	rows, _ := db.Query(ctx, sql, args...) // CollectRows returns its error
	events, err := pgx.CollectRows(rows, pgx.RowToStructByPos[ParkedEvent])
	if err != nil {
		return nil, fmt.Errorf("read parked events: %w", err)
	}
	if len(events) == 0 {
		return nil, nil
	}
	bare := make([]parked.Event, len(events))
	for i, e := range events {
		bare[i] = parked.Event{ID: e.ID, BookingID: e.BookingID, Generation: e.Generation}
	}
	held, err := holds.OfEvents(ctx, db, bare)
	for i, e := range events {
		if hold, ok := held[e.ID]; ok {
			events[i].Hold = &hold
		}
	}
	return events, err
}

// Tombstones returns the rows that cancellations have left in place of the messages that the events ask for.
// Such a row has no recipient, so only its event leads to it.
func (t Tracer) Tombstones(ctx context.Context, events []ParkedEvent) (all []delivery.Row, err error) {
	for _, e := range events {
		name := string(e.Key)
		if name == "" || !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
			continue
		}
		tickets, err := t.Store.Rows().ByBooking(ctx, name, most)
		if err != nil {
			return nil, err
		}
		requested, err := t.Store.Rows().Sendings(ctx, contract.RequestKey(name))
		if err != nil {
			return nil, err
		}
		for _, r := range slices.Concat(tickets, requested) {
			isNew := !slices.ContainsFunc(all, func(other delivery.Row) bool { return other.ID == r.ID })
			if isNew && r.EventID == nil && r.Status == delivery.Cancelled {
				all = append(all, r)
			}
		}
	}
	return all, nil
}

// addParked adds what a search finds only through parked events.
func (t Tracer) addParked(ctx context.Context, q Query, s *Report) error {
	events, err := t.Parked(ctx, q, most)
	if err != nil {
		return err
	}
	tombstones, err := t.Tombstones(ctx, events)
	if err != nil {
		return err
	}
	if len(s.Mails) == 0 && len(tombstones) > 0 {
		s.Findings = nil // they say that nothing was found
	}
	for _, r := range tombstones {
		if err := t.addMail(ctx, r, s); err != nil {
			return err
		}
	}
	var told []Note
	for _, m := range s.Mails {
		told = append(told, m.Facts.notes()...)
	}
	for _, note := range Untold(events, told) {
		s.Findings = append(s.Findings, note.String())
	}
	return nil
}

// Untold returns the notes about those events that no message tells of.
func Untold(events []ParkedEvent, told []Note) (notes []Note) {
	for _, e := range events {
		if !slices.ContainsFunc(told, func(n Note) bool { return n.Event == e.ID }) {
			notes = append(notes, e.Note())
		}
	}
	return notes
}

// ParkedArgs are the first two of [ParkedSQL].
func (q Query) ParkedArgs() []any {
	names := []string{q.Text, strings.TrimPrefix(q.Text, contract.RequestKey(""))}
	if q.suffix != "" {
		names = append(names, q.prefix+"*"+q.suffix)
	}
	return []any{inJSON(names), inJSON(q.spellings())}
}

// inJSON returns each text as it is, and as the encoders of JSON that write only ASCII have it.
func inJSON(texts []string) [][]byte {
	var all [][]byte
	for _, text := range texts {
		var escaped []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			if unit > unicode.MaxASCII {
				escaped = fmt.Appendf(escaped, `\u%04x`, unit)
			} else {
				escaped = append(escaped, byte(unit))
			}
		}
		all = append(all, []byte(text), escaped)
	}
	return all
}
