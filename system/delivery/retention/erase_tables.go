package retention

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	eraseSuppressions = `-- erase_suppressions
UPDATE suppressions SET address = '' WHERE address_hash = ANY($1::text[])`

	eraseReports = `-- erase_reports
UPDATE provider_reports SET reason = 'erased' WHERE notification_id = ANY($1::uuid[])`
)

// table has free text that may name a person.
type table[ID any] struct {
	name string
	// read returns the id, the message's key and the text of the rows after id $1, at most $2.
	read  string
	limit int
	erase string
}

var (
	// The digest of the body stays, so that the same record is not parked again. An open event stays
	// open: a discarded cancellation would release the emails of its booking.
	parkedTable = table[int64]{
		name: "parked_events", limit: 100, // a body may have a megabyte
		read: `-- erase_read_parked
SELECT id, '', coalesce(record_key, '') || ' '::bytea || coalesce(body, '') || convert_to(concat_ws(' ', '', reason, why), 'UTF8')
FROM parked_events WHERE id > $1 ORDER BY id LIMIT $2`,
		erase: `-- erase_parked
UPDATE parked_events SET record_key = '', body = '', reason = 'erased', why = CASE WHEN why IS NOT NULL THEN 'erased' END
WHERE id = ANY($1::bigint[])`,
	}

	// The id and the status stay, so that a repeat of the order sends nothing.
	ordersTable = table[string]{
		name: "orders", limit: erasePage,
		read: `-- erase_read_orders
SELECT id, '', convert_to(coalesce(details->>'recipient', ''), 'UTF8') FROM orders WHERE id > $1 ORDER BY id LIMIT $2`,
		erase: `-- erase_orders
UPDATE orders SET details = '{}', changed_at = now() WHERE id = ANY($1::text[])`,
	}

	alertsTable = table[int64]{
		name: "alerts", limit: erasePage,
		read: `-- erase_read_alerts
SELECT id, dedupe_key, convert_to(details, 'UTF8') FROM alerts WHERE id > $1 ORDER BY id LIMIT $2`,
		erase: `-- erase_alerts
UPDATE alerts SET details = 'erased' WHERE id = ANY($1::bigint[])`,
	}

	auditTable = table[int64]{
		name: "dlq_audit", limit: erasePage,
		read: `-- erase_read_audit
SELECT id, dedupe_key, convert_to(reason, 'UTF8') FROM dlq_audit WHERE id > $1 ORDER BY id LIMIT $2`,
		erase: `-- erase_audit
UPDATE dlq_audit SET reason = 'erased' WHERE id = ANY($1::bigint[])`,
	}
)

func (t table[ID]) find(ctx context.Context, db *pgxpool.Pool, about func(key, text string) bool) (ids []ID, err error) {
	var id ID
	var key string
	var text []byte
	for {
		res, _ := db.Query(ctx, t.read, id, t.limit) // ForEachRow returns its error
		tag, err := pgx.ForEachRow(res, []any{&id, &key, &text}, func() error {
			if about(key, string(text)) {
				ids = append(ids, id)
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", t.name, err)
		}
		if tag.RowsAffected() < int64(t.limit) {
			return ids, nil
		}
	}
}
