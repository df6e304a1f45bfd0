package backlog

import (
	"context"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
)

// OutageNote tells a process that starts of an outage of Kafka that others have noticed, and none has seen out.
// A running process ignores it, so one that is cut off from Kafka holds no other up.
type OutageNote interface {
	Exists(context.Context) (bool, error)
	// Set writes or removes the note.
	Set(ctx context.Context, exists bool) error
}

// PostgresNote is the [OutageNote] in table kafka_outage.
type PostgresNote struct{ DB delivery.DB }

// Exists implements [OutageNote].
func (p PostgresNote) Exists(ctx context.Context) (bool, error) {
	rows, _ := p.DB.Query(ctx, `SELECT EXISTS (SELECT FROM kafka_outage)`) // CollectOneRow returns its error
	return pgx.CollectOneRow(rows, pgx.RowTo[bool])
}

// Set implements [OutageNote].
func (p PostgresNote) Set(ctx context.Context, exists bool) error {
	sql := `DELETE FROM kafka_outage`
	if exists {
		sql = `INSERT INTO kafka_outage DEFAULT VALUES ON CONFLICT DO NOTHING`
	}
	_, err := p.DB.Exec(ctx, sql)
	return err
}
