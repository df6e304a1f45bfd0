package wiring

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/migrate"
)

// Up to 7a906158, monolithd migrated in the role's schema until it met a name of the user's, and left what it had made.

// sqlHasStarted looks for a version table, and for the one that only the pipeline has.
const sqlHasStarted = `SELECT (bool_or(tablename = 'goose_delivery') AND NOT bool_or(tablename = 'parked_goose_version')) IS TRUE
FROM pg_tables WHERE schemaname = current_schema()`

// dropOfLeftovers returns the statements that remove what such a start has left, or "" if the tables may be in use.
// The orders are the last of tables.
func dropOfLeftovers(ctx context.Context, pool *pgxpool.Pool, program string, here place, plan migrate.Plan, tables []migrate.Schema) (string, error) {
	if program != Monolithd {
		return "", nil
	}
	var hasStarted bool
	if err := pool.QueryRow(ctx, sqlHasStarted).Scan(&hasStarted); err != nil || !hasStarted {
		return "", err
	}
	if version, err := tables[len(tables)-1].Version(ctx, pool); err != nil || version > 0 {
		return "", err
	}
	made := namesOf(plan.Made, "table")
	if slices.Contains(made, "notifications") {
		var hasEmails bool
		if err := pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM notifications)`).Scan(&hasEmails); err != nil || hasEmails {
			return "", err
		}
	}
	for _, t := range tables {
		made = append(made, t.VersionTable)
	}
	drop := fmt.Sprintf("BEGIN; SET LOCAL search_path = %s; ", here.Schema)
	if functions := namesOf(plan.Made, migrate.Function); len(functions) > 0 {
		drop += "DROP FUNCTION IF EXISTS " + strings.Join(functions, ", ") + " CASCADE; " // with their triggers
	}
	drop += "DROP TABLE IF EXISTS " + strings.Join(made, ", ") + "; "
	if types := namesOf(plan.Made, "type"); len(types) > 0 {
		drop += "DROP TYPE IF EXISTS " + strings.Join(types, ", ") + "; "
	}
	return drop + "COMMIT;", nil
}
