package delivery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"uuid"

	"mailproof/system/delivery/sendagain"
)

// Rows reads rows for operators and gauges, and changes none.
type Rows struct {
	table
	topic string // see [Config.topicOfRow]
}

// DeadFilter chooses DEAD rows; a zero field chooses all.
type DeadFilter struct {
	Type      string // the email type
	Reason    string // part of the last error, whatever its case
	BookingID string
	DedupeKey string
	// OlderThan: dead for at least so long, by the database's clock.
	OlderThan time.Duration
	// Until selects rows that were DEAD at this time. A replay sets its start time, so it never
	// replays an email twice.
	Until time.Time
}

// A generic plan cannot use the index of an optional condition, so a key and a booking have statements of their own.
const (
	sqlListDeadWhere = `-- list_dead_where
` + filteredDead + oldestDeaths

	sqlListDeadOfKey = `-- list_dead_of_key
` + filteredDead + ` AND n.dedupe_key = $7` + oldestDeaths

	sqlListDeadOfBooking = `-- list_dead_of_booking
` + filteredDead + ` AND n.booking_id = $6 AND n.booking_id <> ''` + oldestDeaths
)

const filteredDead = `SELECT ` + columns + ` FROM notifications n
WHERE n.status = 'DEAD' AND (n.changed_at, n.id) > ($1, $2)
  AND ($4 = '' OR n.type = $4)
  AND ($5 = '' OR position(lower($5) IN lower(coalesce(n.last_error, ''))) > 0)
  AND ($6 = '' OR n.booking_id = $6)
  AND ($7 = '' OR n.dedupe_key = $7)
  AND n.changed_at <= ` + clock + ` - $8::interval
  AND n.changed_at <= coalesce($9::timestamptz, 'infinity')`

const oldestDeaths = `
ORDER BY n.changed_at, n.id
LIMIT $3`

const sqlListByID = `-- list_by_id
SELECT ` + columns + ` FROM notifications n WHERE n.id = ANY($1::uuid[])`

// DeadWhere lists the DEAD rows that the filter chooses, oldest death first.
func (s Rows) DeadWhere(ctx context.Context, f DeadFilter, after After, limit int) ([]Row, error) {
	var until *time.Time
	if !f.Until.IsZero() {
		until = &f.Until
	}
	sql := sqlListDeadWhere
	switch {
	case f.DedupeKey != "":
		sql = sqlListDeadOfKey
	case f.BookingID != "":
		sql = sqlListDeadOfBooking
	}
	rows, err := s.rows(ctx, sql, after.ChangedAt, after.ID, limit,
		f.Type, f.Reason, f.BookingID, f.DedupeKey, f.OlderThan, until)
	if err != nil {
		return nil, fmt.Errorf("list dead rows: %w", err)
	}
	return rows, nil
}

// ByIDs reads those of the rows that exist, in no order.
func (s Rows) ByIDs(ctx context.Context, ids []uuid.UUID) ([]Row, error) {
	rows, err := s.rows(ctx, sqlListByID, ids)
	if err != nil {
		return nil, fmt.Errorf("read %d rows: %w", len(ids), err)
	}
	return rows, nil
}

// Sendings lists the email of a key together with the others of its intent: the first one and those
// that were sent again, the oldest first.
func (s Rows) Sendings(ctx context.Context, key string) ([]Row, error) {
	first, _, _ := strings.Cut(key, resendMark)
	rows, err := s.rows(ctx, sqlInsertLook, sendagain.Keys(first), []string{})
	if err != nil {
		return nil, fmt.Errorf("sendings of %s: %w", key, err)
	}
	slices.SortFunc(rows, func(a, b Row) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return rows, nil
}
