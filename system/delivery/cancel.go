package delivery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/platform/keybatch"
)

// CancelRequest is a cancelled booking as the mail service sees it.
type CancelRequest struct {
	BookingID  string
	DedupeKey  string
	Generation int
	Type       contract.MailType // of a tombstone; empty means TICKET_CONFIRMATION
	Channel    contract.Channel  // of a tombstone; empty means EMAIL
	Recipient  string
}

// Cancelling is what a cancellation found.
type Cancelling struct {
	Row       Row
	Tombstone bool // there was no row: one was left behind for a late confirmation
	Changed   bool
	// Others are the booking's other emails that this cancellation changed (C-04).
	Others []Row
}

// Cancel stops every email of the booking up to the request's generation. The
// answer about the named key is in Row: CANCELLED, or SENT (too late), or
// SENDING and UNKNOWN with CancelAsked, whose answer comes when the attempt's
// outcome is recorded. A cancellation that is older than the key's generation changes nothing.
// It may be repeated: Changed is then false and the row the same (C-09).
func (s Intake) Cancel(ctx context.Context, c CancelRequest) (Cancelling, error) {
	results, err := s.CancelEach(ctx, []CancelRequest{c})
	return results[0], err
}

// CancelEach is [Intake.Cancel] for each request in turn, in a fixed number of statements. Only different
// requests for one booking or key, and rows that stay locked, add more.
//
// It always returns one result for each request. After an error, those that may not be applied are zero.
func (s Intake) CancelEach(ctx context.Context, all []CancelRequest) ([]Cancelling, error) {
	results := make([]Cancelling, len(all))
	for _, c := range all {
		if err := c.validate(); err != nil {
			return results, fmt.Errorf("cancel: %w", err)
		}
	}
	plan := keybatch.Of(all, func(c CancelRequest) []string { return []string{"booking " + c.BookingID, "key " + c.DedupeKey} })
	for _, round := range plan.Rounds {
		requests := keybatch.Pick(all, round)
		applied, err := applyAroundLocks(ctx, s.table, requests, bookingsProbe(requests), func(tx table, some []CancelRequest) ([]Cancelling, error) {
			return s.on(tx).cancelBookings(ctx, some)
		})
		for i, position := range round {
			results[position] = applied[i]
		}
		if err != nil {
			return results, err
		}
	}
	// A repeat finds its row as the requests before it have left it.
	latest := make(map[string]Row, len(all))
	for i, c := range all {
		if plan.Original[i] != i {
			results[i].Row = latest[c.DedupeKey]
		}
		latest[c.DedupeKey] = results[i].Row
		for _, other := range results[i].Others {
			latest[other.DedupeKey] = other
		}
	}
	return results, nil
}

// cancelBookings applies requests that share no booking and no key.
func (s Intake) cancelBookings(ctx context.Context, all []CancelRequest) ([]Cancelling, error) {
	var bookings, keys []string
	generationOf := make(map[string]int, len(all))
	positions := make(map[string]int, len(all))
	for i, c := range all {
		bookings = append(bookings, c.BookingID)
		keys = append(keys, c.DedupeKey)
		generationOf[c.BookingID] = c.Generation
		positions[c.BookingID] = i
	}
	encoded, err := json.Marshal(generationOf)
	if err != nil {
		return nil, fmt.Errorf("cancel %s: %w", firstOf(keys), err)
	}
	generations := string(encoded)
	// Record the bookings first. The row of a sent email does not change, so only this record stops
	// a send-again for the cancelled booking.
	if _, err := s.db.Exec(ctx, sqlNoteCancel, generations); err != nil {
		return nil, fmt.Errorf("cancel %s: note booking %s: %w", firstOf(keys), firstOf(bookings), err)
	}
	if _, keepsLocks := s.db.(pgx.Tx); keepsLocks {
		if _, err := s.db.Exec(ctx, sqlLockCancelled, generations); err != nil {
			return nil, fmt.Errorf("cancel %s: lock the emails: %w", firstOf(keys), err)
		}
	}
	results, err := s.cancelKeys(ctx, all)
	if err != nil {
		return nil, fmt.Errorf("cancel %s: %w", firstOf(keys), err)
	}
	// After a crash here the event is delivered again, and cancels the other emails then.
	others, err := s.rows(ctx, sqlCancelBooking, generations)
	if err != nil {
		return nil, fmt.Errorf("cancel %s: other emails of booking %s: %w", firstOf(keys), firstOf(bookings), err)
	}
	for _, other := range others {
		result := &results[positions[other.BookingID]]
		result.Others = append(result.Others, other)
	}
	if s.tooLate == "" {
		return results, nil
	}
	if _, err := s.db.Exec(ctx, s.tooLate, generations); err != nil {
		return nil, fmt.Errorf("cancel %s: write the events of finished emails: %w", firstOf(keys), err)
	}
	return results, nil
}

func (c CancelRequest) validate() error {
	switch {
	case c.DedupeKey == "":
		return fmt.Errorf("booking %q: dedupe key is empty", c.BookingID)
	case c.BookingID == "":
		return fmt.Errorf("%s: booking id is empty", c.DedupeKey)
	case !utf8.ValidString(c.BookingID): // in JSON it would name another booking
		return fmt.Errorf("%s: booking id is not UTF-8", c.DedupeKey)
	case c.Generation < 1:
		return fmt.Errorf("%s: generation %d is below 1", c.DedupeKey, c.Generation)
	}
	return nil
}

// cancelKeys cancels the rows of different keys, and returns a result for each.
func (s Intake) cancelKeys(ctx context.Context, all []CancelRequest) ([]Cancelling, error) {
	if len(all) == 0 {
		return nil, nil
	}
	var ids []uuid.UUID
	var keys, bookings, types, channels, recipients []string
	var generations []int
	var erasureKeys []*string
	unchanged := make(map[string]int, len(all))
	for i, c := range all {
		ids = append(ids, uuid.NewV7())
		keys = append(keys, c.DedupeKey)
		bookings = append(bookings, c.BookingID)
		types = append(types, string(cmp.Or(c.Type, contract.TicketConfirmation)))
		channels = append(channels, string(cmp.Or(c.Channel, contract.Email)))
		recipients = append(recipients, c.Recipient)
		generations = append(generations, c.Generation)
		erasureKeys = append(erasureKeys, erasureKey(c.Recipient))
		unchanged[c.DedupeKey] = i
	}
	changed, err := s.rows(ctx, sqlCancel, binary(ids), keys, bookings, types, channels, recipients, generations, s.maxAttempts, erasureKeys)
	if err != nil {
		return nil, err
	}
	results := make([]Cancelling, len(all))
	for _, row := range changed {
		i := unchanged[row.DedupeKey]
		results[i] = Cancelling{Row: row, Tombstone: row.ID == ids[i], Changed: true}
		delete(unchanged, row.DedupeKey)
	}
	if len(unchanged) == 0 {
		return results, nil
	}
	found, err := s.rows(ctx, sqlInsertLook, slices.Collect(maps.Keys(unchanged)), []string{})
	if err != nil {
		return nil, err
	}
	if len(found) < len(unchanged) {
		return nil, errors.New("refused by a row that was removed since, try again")
	}
	for _, row := range found {
		results[unchanged[row.DedupeKey]].Row = row
	}
	return results, nil
}

// cancelRows is cancelKeys for rows that were read.
func (s Intake) cancelRows(ctx context.Context, rows []Row) ([]Cancelling, error) {
	all := make([]CancelRequest, len(rows))
	for i, r := range rows {
		all[i] = CancelRequest{BookingID: r.BookingID, DedupeKey: r.DedupeKey, Generation: r.Generation, Type: r.Type, Channel: r.Channel}
	}
	return s.cancelKeys(ctx, all)
}
