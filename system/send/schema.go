package send

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// ErrNoMonolithd marks a database from which no monolithd would send the email: it is another one, such as notifyd's,
// or no monolithd that knows this package has started on it yet.
var ErrNoMonolithd = errors.New("monolithd's tables are not ready in this database")

// schemasSQL lists the schemas in which a monolithd has its tables. The first is the one on the search path, if any is.
// A start of 7a906158 that failed at a table "orders" has left the table of versions, and no email_reservations.
const schemasSQL = `-- monolithd_schemas
SELECT c.relnamespace::regnamespace::text, pg_table_is_visible(c.oid),
  EXISTS (SELECT FROM pg_class r WHERE r.relname = 'email_reservations' AND r.relnamespace = c.relnamespace) AS has_started,
  EXISTS (SELECT FROM pg_proc f WHERE f.proname = 'request_prepared' AND f.pronamespace = c.relnamespace),
  has_schema_privilege(c.relnamespace, 'USAGE')
FROM pg_class c WHERE c.relname = 'goose_orders' ORDER BY has_started DESC, 2 DESC, 1`

// schema is a row of schemasSQL.
type schema struct {
	QuotedName string
	IsOnPath   bool
	HasStarted bool
	IsMigrated bool
	MayUse     bool
}

// schemaKey is where a connection remembers its schema.
const schemaKey = "mailproof/send"

// schemaOf returns the quoted name of monolithd's schema, whatever the caller's search path is. A connection asks only
// once, unless its search path has to choose between several.
func schemaOf(ctx context.Context, tx pgx.Tx) (string, error) {
	remembered := tx.Conn().PgConn().CustomData()
	if name, isKnown := remembered[schemaKey].(string); isKnown {
		return name, nil
	}
	rows, _ := tx.Query(ctx, schemasSQL) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[schema])
	if err != nil {
		return "", fmt.Errorf("find monolithd's tables: %w", err)
	}
	if len(all) == 0 {
		return "", fmt.Errorf("%w: connect to the database of MONOLITHD_DATABASE_URL, and start monolithd once", ErrNoMonolithd)
	}
	found := all[0]
	hasRival := len(all) > 1 && all[1].HasStarted
	switch {
	case !found.HasStarted:
		return "", fmt.Errorf("%w: a start has not finished those in schema %s; run \"monolithd migrate\", which names the remedy", ErrNoMonolithd, found.QuotedName)
	case hasRival && !found.IsOnPath:
		return "", fmt.Errorf("%w: schemas %s and %s both have them; put one on the search_path", ErrNoMonolithd, found.QuotedName, all[1].QuotedName)
	case !found.IsMigrated:
		return "", fmt.Errorf("%w: those in schema %s are of an earlier release; upgrade monolithd, and start it once", ErrNoMonolithd, found.QuotedName)
	case !found.MayUse: // Postgres would abort the transaction before the savepoint
		return "", fmt.Errorf("permission denied for schema %s, which has monolithd's tables", found.QuotedName)
	case !hasRival:
		remembered[schemaKey] = found.QuotedName
	}
	return found.QuotedName, nil
}
