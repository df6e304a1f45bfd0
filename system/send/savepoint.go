package send

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
)

// ErrNoMonolithd marks a database from which no monolithd would send the email: it is another one, such as notifyd's,
// or no monolithd that knows this package has started on it yet.
var ErrNoMonolithd = errors.New("monolithd's tables are not ready in this database")

// schemasSQL lists the schemas in which a monolithd has its tables. The first is the one on the search path, if any is.
const schemasSQL = `-- monolithd_schemas
SELECT c.relnamespace::regnamespace::text, pg_table_is_visible(c.oid),
  EXISTS (SELECT FROM pg_class i WHERE i.relname = 'notifications_unchecked' AND i.relnamespace = c.relnamespace)
    AND EXISTS (SELECT FROM pg_class e WHERE e.relname = 'erasures' AND e.relnamespace = c.relnamespace),
  has_schema_privilege(c.relnamespace, 'USAGE'), current_setting('search_path')
FROM pg_class c WHERE c.relname = 'goose_orders' ORDER BY 2 DESC, 1`

const setPathSQL = `SELECT set_config('search_path', $1, true)`

// schema is a row of schemasSQL.
type schema struct {
	QuotedName  string
	IsOnPath    bool
	IsMigrated  bool
	MayUse      bool
	CallersPath string
}

// inSavepoint runs do on monolithd's tables, whatever the caller's search path is, and undoes it after an error.
func inSavepoint(ctx context.Context, tx pgx.Tx, do func(*delivery.Store) error) error {
	return pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
		found, err := findSchema(ctx, tx)
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, setPathSQL, found.QuotedName+", pg_temp"); err != nil {
			return err
		}
		if err := do(delivery.NewUnchecked(tx)); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, setPathSQL, found.CallersPath)
		return err
	})
}

func findSchema(ctx context.Context, tx pgx.Tx) (schema, error) {
	rows, _ := tx.Query(ctx, schemasSQL) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[schema])
	if err != nil {
		return schema{}, fmt.Errorf("find monolithd's tables: %w", err)
	}
	if len(all) == 0 {
		return schema{}, fmt.Errorf("%w: connect to the database of MONOLITHD_DATABASE_URL, and start monolithd once", ErrNoMonolithd)
	}
	found := all[0]
	switch {
	case len(all) > 1 && !found.IsOnPath:
		return schema{}, fmt.Errorf("%w: schemas %s and %s both have them; put one on the search_path", ErrNoMonolithd, found.QuotedName, all[1].QuotedName)
	case !found.IsMigrated:
		return schema{}, fmt.Errorf("%w: those in schema %s are of an earlier release; upgrade monolithd, and start it once", ErrNoMonolithd, found.QuotedName)
	case !found.MayUse: // Postgres would say that the tables do not exist
		return schema{}, fmt.Errorf("permission denied for schema %s, which has monolithd's tables", found.QuotedName)
	}
	return found, nil
}
