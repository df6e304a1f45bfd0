package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// table runs statements on the table notifications. Each part of a [Store] is built on it.
type table struct {
	db DB
	// withEvent maps a statement to one that also writes the email's event into the outbox. It is empty where no events
	// are written.
	withEvent map[string]string
	// isAtomic is set inside [table.atomically].
	isAtomic bool
}

// DB is what the statements run on: a pool, or a transaction of the caller.
type DB interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

var ErrNoRow = errors.New("no such notification")

func (s table) Get(ctx context.Context, id uuid.UUID) (Row, error) {
	r, err := s.one(ctx, sqlGet, id)
	return r, wrapID("get", id, err)
}

func (s table) ByKey(ctx context.Context, key string) (Row, error) {
	r, err := s.one(ctx, sqlGetByKey, key)
	if err != nil {
		return r, fmt.Errorf("get %s: %w", key, err)
	}
	return r, nil
}

const sqlNow = `-- now
SELECT ` + clock

// Now reads the database's clock, the only one that counts.
func (s table) Now(ctx context.Context) (time.Time, error) {
	res, err := s.db.Query(ctx, sqlNow)
	if err != nil {
		return time.Time{}, fmt.Errorf("read the clock: %w", err)
	}
	now, err := pgx.CollectExactlyOneRow(res, pgx.RowTo[time.Time])
	if err != nil {
		return time.Time{}, fmt.Errorf("read the clock: %w", err)
	}
	return now, nil
}

// statement returns sql, extended to write the email's event if events are configured.
func (s table) statement(sql string) string {
	if extended, ok := s.withEvent[sql]; ok {
		return extended
	}
	return sql
}

// one reads a row with its email.
func (s table) one(ctx context.Context, sql string, args ...any) (Row, error) {
	res, err := s.db.Query(ctx, sql, args...)
	if err != nil {
		return Row{}, err
	}
	row, err := pgx.CollectExactlyOneRow(res, scanWithMail)
	if errors.Is(err, pgx.ErrNoRows) {
		return Row{}, ErrNoRow
	}
	return row, err
}

func (s table) rows(ctx context.Context, sql string, args ...any) ([]Row, error) {
	return collect(ctx, s.db, scanRow, s.statement(sql), args...)
}

func (s table) bytes(ctx context.Context, sql string, args ...any) ([]byte, error) {
	res, err := s.db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectExactlyOneRow(res, pgx.RowTo[[]byte])
}

// transition runs a statement that returns the row and its wait, if it applied.
func (s table) transition(ctx context.Context, sql string, args ...any) (Outcome, bool, error) {
	res, err := s.db.Query(ctx, s.statement(sql), args...)
	if err != nil {
		return Outcome{}, false, err
	}
	out, err := pgx.CollectExactlyOneRow(res, scanOutcome)
	if errors.Is(err, pgx.ErrNoRows) {
		return Outcome{}, false, nil
	}
	return out, err == nil, err
}

// orRefused returns the result of a transition. If it was refused, the result holds the row
// as it is.
func (s table) orRefused(ctx context.Context, what string, id uuid.UUID, out Outcome, found bool, err error) (Outcome, error) {
	if err != nil {
		return Outcome{}, wrapID(what, id, err)
	}
	if found {
		return out, nil
	}
	return s.refused(ctx, what, id)
}

func (s table) refused(ctx context.Context, what string, id uuid.UUID) (Outcome, error) {
	row, err := s.Get(ctx, id)
	if err != nil {
		return Outcome{}, fmt.Errorf("%s refused: %w", what, err)
	}
	return Outcome{Row: row}, nil
}

func scanOutcome(r pgx.CollectableRow) (Outcome, error) {
	o := Outcome{Applied: true}
	err := scanLeading(r, append(o.Row.dest(), &o.Wait))
	o.Wait = max(o.Wait, 0)
	return o, err
}

func scanRow(r pgx.CollectableRow) (Row, error) {
	var row Row
	err := scanLeading(r, row.dest())
	return row, err
}

// scanLeading ignores further columns, which are the results of record_attempt.
func scanLeading(r pgx.CollectableRow, dest []any) error {
	for len(dest) < len(r.FieldDescriptions()) {
		dest = append(dest, nil)
	}
	return r.Scan(dest...)
}

func scanWithMail(r pgx.CollectableRow) (Row, error) {
	var row Row
	err := r.Scan(append(row.dest(), &row.Rendered)...)
	return row, err
}

func collect[T any](ctx context.Context, db DB, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	res, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(res, scan)
}

func wrapID(what string, id uuid.UUID, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", what, id, err)
}

// scalar reads the one value that a statement returns.
func scalar[T any](ctx context.Context, db DB, sql string, args ...any) (value T, err error) {
	res, err := db.Query(ctx, sql, args...)
	if err != nil {
		return value, err
	}
	return pgx.CollectExactlyOneRow(res, pgx.RowTo[T])
}

// atomically runs do in a transaction; inside the caller's, in a savepoint. A nested call adds neither.
func (s table) atomically(ctx context.Context, do func(table) error) error {
	db, ok := s.db.(interface {
		Begin(context.Context) (pgx.Tx, error)
	})
	if !ok || s.isAtomic {
		return do(s)
	}
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		return do(table{db: tx, withEvent: s.withEvent, isAtomic: true})
	})
}
