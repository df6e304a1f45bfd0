package send

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/delivery"
)

// The codes of the errors that the SQL functions raise.
const (
	codeInvalid  = "MP400"
	codeConflict = "MP409"
)

// call runs a query in a savepoint, in one round trip, and undoes it after an error. In sql, "mailproof." stands for
// monolithd's schema.
func call[T any](ctx context.Context, tx pgx.Tx, scan pgx.RowToFunc[T], sql string, args ...any) (results []T, err error) {
	schema, err := schemaOf(ctx, tx)
	if err != nil {
		return nil, fmt.Errorf("send: %w", err)
	}
	var batch pgx.Batch
	var hasSavepoint bool
	batch.Queue(`SAVEPOINT mailproof`).Exec(func(pgconn.CommandTag) error {
		hasSavepoint = true
		return nil
	})
	batch.Queue(strings.Replace(sql, "mailproof.", schema+".", 1), args...).Query(func(rows pgx.Rows) (err error) {
		results, err = pgx.CollectRows(rows, scan)
		return err
	})
	batch.Queue(`RELEASE mailproof`)
	err = tx.SendBatch(ctx, &batch).Close()
	if err == nil {
		return results, nil
	}
	if isAborted := tx.Conn().PgConn().TxStatus() == 'E'; isAborted && hasSavepoint {
		// A savepoint that stayed would keep a lock until the commit. If this fails, so does the commit.
		_, _ = tx.Exec(ctx, `ROLLBACK TO mailproof; RELEASE mailproof`)
	}
	return nil, explain(err)
}

// callForOne is call for a query that returns one value.
func callForOne[T any](ctx context.Context, tx pgx.Tx, sql string, args ...any) (result T, err error) {
	results, err := call(ctx, tx, pgx.RowTo[T], sql, args...)
	if err != nil {
		return result, err
	}
	return results[0], nil
}

func explain(err error) error {
	refusal, isRefused := errors.AsType[*pgconn.PgError](err)
	switch {
	case isRefused && refusal.Code == codeInvalid:
		return fmt.Errorf("send: %w: %s", ErrInvalid, refusal.Message)
	case isRefused && refusal.Code == codeConflict:
		return fmt.Errorf("send: %w: %s", ErrConflict, refusal.Message)
	case delivery.IsDataError(err):
		return fmt.Errorf("send: %w: the database cannot store one of its values: %w", ErrInvalid, err)
	default:
		return fmt.Errorf("send: %w", err)
	}
}

func invalid(cause error) error { return fmt.Errorf("send: %w: %w", ErrInvalid, cause) }
