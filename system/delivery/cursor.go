package delivery

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

// commitMargin allows for the time between a row's timestamp and its commit.
const commitMargin = 2 * time.Second

// sqlClaimableSince finds the [lowerBounds] of each type in $1. They are at least $2 old.
const sqlClaimableSince = `-- claimable_since
SELECT asked.type,
  least(` + clock + ` - $2::interval, (SELECT ` + dueSince + ` FROM notifications n
    WHERE n.type = asked.type AND ` + waiting + ` AND ` + dueSince + ` <= ` + clock + ` AND ` + sendable + `
    ORDER BY ` + dueSince + ` LIMIT 1)),
  least(` + clock + ` - $2::interval, (SELECT n.locked_until FROM notifications n
    WHERE n.status = 'SENDING' AND n.locked_until < ` + clock + ` AND ` + sendable + `
    ORDER BY n.locked_until LIMIT 1))
FROM unnest((SELECT $1::text[])) asked(type)`

// lowerBounds say where the search for claimable rows begins in each index. The zero value leaves nothing out.
type lowerBounds struct{ dueSince, lockedUntil time.Time }

// Cursor is for a caller that reads the claimable rows many times a second. While a snapshot is open, as during pg_dump,
// the indexes of waiting and of leased rows keep an entry for each email that was sent since. A cursor passes over those
// entries once, and begins its further reads behind them.
//
// So it finds a row that appears with an old time, as after a long transaction or a lifted hold, only after [Cursor.Rewind].
type Cursor struct {
	store   Attempts
	bounds  map[contract.MailType]lowerBounds
	rewound atomic.Bool
}

// NewCursor returns a cursor that begins at the oldest row.
func (s Attempts) NewCursor() *Cursor { return &Cursor{store: s} }

// Rewind lets the next read begin at the oldest row. It may be called during a read.
func (c *Cursor) Rewind() { c.rewound.Store(true) }

// Claimable reads up to limits[t] rows of each type t that [Attempts.ClaimEach] would take, without a lock and without
// those in except. The rows have only their ID, Type, Recipient, CreatedAt, SendAfter and Scheduled. Calls must come one at a time.
func (c *Cursor) Claimable(ctx context.Context, limits map[contract.MailType]int, except []uuid.UUID) ([]Row, error) {
	if c.rewound.Swap(false) {
		c.bounds = nil
	}
	if c.bounds == nil {
		bounds, err := c.store.claimableSince(ctx)
		if err != nil {
			return nil, err
		}
		c.bounds = bounds
	}
	return c.store.claimable(ctx, limits, except, c.bounds)
}

func (s Attempts) claimableSince(ctx context.Context) (map[contract.MailType]lowerBounds, error) {
	var types []string
	for _, t := range contract.MailTypes() {
		types = append(types, string(t))
	}
	all := map[contract.MailType]lowerBounds{}
	var t contract.MailType
	var bounds lowerBounds
	rows, _ := s.db.Query(ctx, sqlClaimableSince, types, commitMargin) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&t, &bounds.dueSince, &bounds.lockedUntil}, func() error {
		all[t] = bounds
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("find the oldest claimable rows: %w", err)
	}
	return all, nil
}
