package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// Postgres cancels an autovacuum for a statement that has waited behind it for deadlock_timeout, which [lockWait] never
// reaches. So between two tries, a migration asks for the vacuum's own lock without a limit. Reads and writes pass that lock.

// inVacuumMode ends such a statement.
const inVacuumMode = " IN SHARE UPDATE EXCLUSIVE MODE"

// sqlVacuumed finds a table of this role that has a vacuum's lock, and whose name or an index's is in the statement $1.
const sqlVacuumed = `
SELECT c.oid::regclass::text
FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
WHERE l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
  AND l.mode = 'ShareUpdateExclusiveLock' AND l.granted
  AND c.relkind = 'r' AND pg_table_is_visible(c.oid) AND pg_has_role(c.relowner, 'USAGE')
  AND EXISTS (
    SELECT FROM pg_class named
    WHERE (named.oid = c.oid OR named.oid IN (SELECT indexrelid FROM pg_index WHERE indrelid = c.oid))
      AND named.relname = ANY(regexp_split_to_array(lower($1), '\W+')))
LIMIT 1`

// interruptVacuum ends an autovacuum that may have caused the missed lock. It waits for a vacuum that Postgres does not
// cancel: a manual one, or one that prevents a wraparound.
func (s Schema) interruptVacuum(ctx context.Context, db *sql.DB, missed error) error {
	failed, ok := errors.AsType[*statementError](missed)
	if !ok {
		return nil
	}
	var table string
	err := db.QueryRowContext(ctx, sqlVacuumed, failed.statement).Scan(&table)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for a vacuum: %w", err)
	}
	logOf(ctx).Info("migration waits for a vacuum to give way", "schema", s.Name, "table", table)
	tx, err := db.BeginTx(ctx, nil)
	if err == nil {
		_, err = tx.ExecContext(ctx, "LOCK TABLE "+table+inVacuumMode)
		_ = tx.Rollback() // it has changed nothing
	}
	if err != nil {
		return fmt.Errorf("wait for the vacuum of table %s: %w", table, err)
	}
	return nil
}
