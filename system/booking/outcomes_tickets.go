package booking

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
)

const (
	// The booking has the time of its confirmation, whereas a re-emitted event is younger. LIMIT keeps the planner from
	// joining by reading the whole table.
	confirmedSQL = `
SELECT b.id, b.generation, b.channels, b.updated_at <= now() - $2 * interval '1 microsecond'
FROM unnest($1::text[]) AS wanted(id),
  LATERAL (SELECT id, status, generation, channels, updated_at FROM bookings WHERE id = wanted.id LIMIT 1) b
WHERE b.status = 'CONFIRMED' AND b.updated_at > now() - $3 * interval '1 microsecond'`
)

var unreportedSQL = `SELECT key FROM unnest($1::text[]) AS key WHERE ` + isUnreported("key")

// isUnreported is the condition that the ticket with this dedupe key has no outcome.
//
// An UNKNOWN email never gets an outcome if an operator sends it again, but the copy does. Only the first three copies
// are looked up: a fourth matters only if all of them stay UNKNOWN too.
func isUnreported(key string) string {
	return fmt.Sprintf(`coalesce(
  (SELECT true FROM booking_mails WHERE dedupe_key = %[1]s),
  (SELECT true FROM booking_mails WHERE dedupe_key = %[1]s || ':resend:1'),
  (SELECT true FROM booking_mails WHERE dedupe_key = %[1]s || ':resend:2'),
  (SELECT true FROM booking_mails WHERE dedupe_key = %[1]s || ':resend:3')) IS NULL`, key)
}

// unreportedTickets follows the confirmations.
type unreportedTickets struct {
	outboxCursor
	// open has the confirmed bookings whose ticket lacks an outcome, and whether it is older than minOutcomeAge.
	open map[string]bool
}

func newUnreportedTickets(pool *pgxpool.Pool, timeout time.Duration) *unreportedTickets {
	return &unreportedTickets{outboxCursor: newOutboxCursor(pool, timeout, confirmationTypes), open: map[string]bool{}}
}

// count returns how many tickets between minOutcomeAge and maxOutcomeAge lack the outcome of a channel.
func (t *unreportedTickets) count(ctx context.Context) (int, error) {
	for bookings := range slices.Chunk(slices.Collect(maps.Keys(t.open)), t.pageSize) {
		if err := t.lookUp(ctx, bookings); err != nil {
			return 0, err
		}
	}
	err := t.readOn(ctx, func() int { return len(t.open) }, func(p outboxPage) error { return t.lookUp(ctx, p.bookings) })
	if err != nil {
		return 0, err
	}
	n := 0
	for _, isOverdue := range t.open {
		if isOverdue {
			n++
		}
	}
	return n, nil
}

// lookUp brings t.open up to date for these bookings.
func (t *unreportedTickets) lookUp(ctx context.Context, bookings []string) error {
	byKey, err := t.readConfirmed(ctx, bookings)
	if err != nil {
		return fmt.Errorf("read the bookings: %w", err)
	}
	unreported, err := t.selectUnreported(ctx, slices.Collect(maps.Keys(byKey)))
	if err != nil {
		return fmt.Errorf("read the outcomes: %w", err)
	}
	for _, id := range bookings {
		delete(t.open, id)
	}
	for _, key := range unreported {
		t.open[byKey[key].booking] = byKey[key].isOverdue
	}
	return nil
}

type ticket struct {
	booking   string
	isOverdue bool
}

// readConfirmed returns the present tickets of the bookings that were confirmed within maxOutcomeAge, by the dedupe key of each channel.
func (t *unreportedTickets) readConfirmed(ctx context.Context, bookings []string) (map[string]ticket, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	byKey := map[string]ticket{}
	var row ticket
	var generation int
	var channels []contract.Channel
	rows, _ := t.pool.Query(ctx, confirmedSQL, bookings, minOutcomeAge.Microseconds(), maxOutcomeAge.Microseconds()) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&row.booking, &generation, &channels, &row.isOverdue}, func() error {
		for _, channel := range (contract.Event{Channels: channels}).TicketChannels() {
			byKey[contract.ChannelKey(contract.TicketKey(row.booking, generation), channel)] = row
		}
		return nil
	})
	return byKey, err
}

func (t *unreportedTickets) selectUnreported(ctx context.Context, keys []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	rows, _ := t.pool.Query(ctx, unreportedSQL, keys) // CollectRows returns its error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}
