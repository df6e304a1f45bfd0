package migrate

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3"
)

// Object is something with a name in a schema of Postgres.
type Object struct {
	Kind string // such as table, index or function
	Name string
}

func (o Object) String() string { return o.Kind + " " + o.Name }

// Function is the only kind whose names are apart from those of the others.
const Function = "function"

func (o Object) hasNameOf(other Object) bool {
	return o.Name == other.Name && (o.Kind == Function) == (other.Kind == Function)
}

// script is the part of a migration that goes up.
type script struct {
	version int64
	sql     string
}

func (s Schema) scripts() ([]script, error) {
	names, _ := fs.Glob(s.Files, path.Join(s.Dir, "*.sql")) // only a bad pattern is an error
	var all []script
	for _, name := range names {
		version, err := goose.NumericComponent(name)
		if err != nil {
			return nil, s.wrap(err)
		}
		text, err := fs.ReadFile(s.Files, name)
		if err != nil {
			return nil, s.wrap(err)
		}
		up, _, _ := strings.Cut(string(text), "-- +goose Down")
		all = append(all, script{version, up})
	}
	return all, nil
}

var creation = regexp.MustCompile(`(?m)^\s*CREATE (?:OR REPLACE |UNIQUE |UNLOGGED )?(TABLE|INDEX|FUNCTION|TYPE|VIEW|SEQUENCE) (?:CONCURRENTLY )?(IF NOT EXISTS )?(\w+)`)

// creates returns the objects that the script makes, and those of them whose name must be free.
func (s script) creates() (all, exclusive []Object) {
	for _, match := range creation.FindAllStringSubmatch(s.sql, -1) {
		object := Object{strings.ToLower(match[1]), match[3]}
		all = append(all, object)
		if match[2] == "" {
			exclusive = append(exclusive, object)
		}
	}
	return all, exclusive
}

// Version returns the newest migration that has run in the session's current schema, or 0.
func (s Schema) Version(ctx context.Context, pool *pgxpool.Pool) (int64, error) {
	const sqlExists = `SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = current_schema() AND tablename = $1)`
	var exists bool
	if err := pool.QueryRow(ctx, sqlExists, s.VersionTable).Scan(&exists); err != nil || !exists {
		return 0, err
	}
	var version int64
	err := pool.QueryRow(ctx, `SELECT coalesce(max(version_id), 0) FROM `+s.VersionTable).Scan(&version)
	return version, err
}

// IsCurrent reports whether all migrations of this release have run. Those of a later one may have run too.
func IsCurrent(ctx context.Context, pool *pgxpool.Pool, schemas ...Schema) (bool, error) {
	for _, s := range schemas {
		scripts, err := s.scripts()
		if err != nil {
			return false, err
		}
		version, err := s.Version(ctx, pool)
		if err != nil || version < scripts[len(scripts)-1].version {
			return false, err
		}
	}
	return true, nil
}

// Plan is what migrations have made in the session's current schema, and what the others would meet there.
type Plan struct {
	Made    []Object // by the migrations that have run
	Missing []Object // of the others
	Clashes []Object // of somebody else, with the name of a missing one
}

const sqlExisting = `
WITH here AS (SELECT oid FROM pg_namespace WHERE nspname = current_schema())
SELECT CASE c.relkind WHEN 'i' THEN 'index' WHEN 'S' THEN 'sequence' WHEN 'v' THEN 'view' WHEN 'c' THEN 'type' ELSE 'table' END,
  c.relname::text, coalesce(t.relname::text, ''), ''
FROM pg_class c LEFT JOIN pg_index i ON i.indexrelid = c.oid LEFT JOIN pg_class t ON t.oid = i.indrelid
WHERE c.relnamespace IN (TABLE here)
UNION ALL SELECT 'type', typname::text, '', '' FROM pg_type WHERE typnamespace IN (TABLE here) AND typrelid = 0
UNION ALL SELECT 'function', proname::text, '', prosrc FROM pg_proc WHERE pronamespace IN (TABLE here)
ORDER BY 2, 1`

// existing is a row of sqlExisting.
type existing struct {
	Object
	Table string // of an index
	Body  string // of a function
}

// PlanOf changes nothing. Another process may migrate meanwhile.
func PlanOf(ctx context.Context, pool *pgxpool.Pool, schemas ...Schema) (Plan, error) {
	// The versions are read afterwards, so they cover all that a finished migration has made.
	rows, _ := pool.Query(ctx, sqlExisting) // CollectRows returns its error
	found, err := pgx.CollectRows(rows, pgx.RowToStructByPos[existing])
	if err != nil {
		return Plan{}, fmt.Errorf("list the names in the schema: %w", err)
	}
	var plan Plan
	var pending []script
	for _, s := range schemas {
		scripts, err := s.scripts()
		if err != nil {
			return Plan{}, err
		}
		version, err := s.Version(ctx, pool)
		if err != nil {
			return Plan{}, s.wrap(err)
		}
		for _, script := range scripts {
			all, exclusive := script.creates()
			if script.version <= version {
				plan.Made = append(plan.Made, all...)
			} else {
				plan.Missing = append(plan.Missing, exclusive...)
				pending = append(pending, script)
			}
		}
	}
	for _, e := range found {
		isWanted := slices.ContainsFunc(plan.Missing, e.hasNameOf)
		if isWanted && !plan.owns(e, pending) {
			plan.Clashes = append(plan.Clashes, e.Object)
		}
	}
	return plan, nil
}

// owns also knows the indexes and functions of a migration without a transaction that runs, or was interrupted.
func (p Plan) owns(e existing, pending []script) bool {
	if slices.ContainsFunc(p.Made, e.hasNameOf) || slices.Contains(p.Made, Object{"table", e.Table}) {
		return true
	}
	hasBody := func(s script) bool { return strings.Contains(s.sql, "$"+e.Body+"$") }
	return e.Body != "" && slices.ContainsFunc(pending, hasBody)
}
