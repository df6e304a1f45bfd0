package booking

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
)

const (
	// pageSize is how many events or bookings one statement looks at.
	pageSize = 1000
	// maxOpen limits the memory and the work of a round if notifyd reports nothing at all.
	maxOpen = 100_000

	pageSQL = `
SELECT coalesce(array_agg(id) FILTER (WHERE event_type = ANY($5::text[])), '{}'),
  coalesce(array_agg(key) FILTER (WHERE event_type = ANY($5::text[])), '{}'),
  coalesce(max(id) FILTER (WHERE created_at <= now() - $3 * interval '1 microsecond'), 0),
  coalesce(max(coalesce(published_at, dead_at, now())) <= now() - $4 * interval '1 microsecond', false)
FROM (SELECT id, key, event_type, created_at, published_at, dead_at FROM outbox WHERE id > $1 ORDER BY id LIMIT $2) page`

	notBegun = -1
)

var (
	confirmationTypes = []contract.EventType{contract.BookingConfirmed, contract.BookingReopened}
	cancellationTypes = []contract.EventType{contract.BookingCancelled}
)

// outboxCursor follows the events of some types in the outbox. After an error, it goes on where it has stopped.
type outboxCursor struct {
	pool    *pgxpool.Pool
	timeout time.Duration
	types   []contract.EventType
	// pageSize and maxOpen are the constants, except in tests.
	pageSize, maxOpen int

	// after is the id up to which the outbox has been read. It is that of an event older than minOutcomeAge, so no lower id is
	// still to be committed.
	after int64
}

func newOutboxCursor(pool *pgxpool.Pool, timeout time.Duration, types []contract.EventType) outboxCursor {
	return outboxCursor{pool: pool, timeout: timeout, types: types, pageSize: pageSize, maxOpen: maxOpen, after: notBegun}
}

// readOn visits the pages with events that have become older than minOutcomeAge, until open returns maxOpen.
func (c *outboxCursor) readOn(ctx context.Context, open func() int, visit func(outboxPage) error) error {
	if c.after == notBegun {
		start, err := c.findStart(ctx)
		if err != nil {
			return err
		}
		c.after = start
	}
	for open() < c.maxOpen {
		p, err := c.readPage(ctx, c.after)
		if err != nil || p.lastOverdue == 0 {
			return err
		}
		if err := visit(p); err != nil {
			return err
		}
		c.after = p.lastOverdue
	}
	return nil
}

// findStart returns an id shortly before the events that were published within maxOutcomeAge. It bisects, because ids rise with time.
func (c *outboxCursor) findStart(ctx context.Context) (int64, error) {
	low := int64(0)
	high := int64(math.MaxInt64)
	for low < high {
		middle := low + (high-low)/2
		p, err := c.readPage(ctx, middle)
		if err != nil {
			return 0, err
		}
		if p.isTooOld {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, nil
}

// outboxPage is some consecutive events of the outbox.
type outboxPage struct {
	// events are the ids of those that have one of the cursor's types, and bookings are their keys.
	events   []int64
	bookings []string
	// lastOverdue is the highest id of an event older than minOutcomeAge; 0: there is none.
	lastOverdue int64
	// isTooOld says that it has events, and all were published more than maxOutcomeAge ago.
	isTooOld bool
}

func (c *outboxCursor) readPage(ctx context.Context, after int64) (outboxPage, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var p outboxPage
	err := c.pool.QueryRow(ctx, pageSQL, after, c.pageSize, minOutcomeAge.Microseconds(), maxOutcomeAge.Microseconds(), c.types).
		Scan(&p.events, &p.bookings, &p.lastOverdue, &p.isTooOld)
	if err != nil {
		return outboxPage{}, fmt.Errorf("read the outbox: %w", err)
	}
	return p, nil
}
