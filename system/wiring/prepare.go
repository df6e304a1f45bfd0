package wiring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/migrate"
)

// PrepareSchema comes before the migrations of tables, on a pool from [NewPool]. It makes [OwnSchema] if the pool
// needs it. It returns [ErrSchema], and changes nothing, if the migrations would fail for a name or a right.
func PrepareSchema(ctx context.Context, pool *pgxpool.Pool, program string, tables ...migrate.Schema) error {
	if err := migrate.CheckOwnSession(ctx, pool); err != nil {
		return err
	}
	here, err := readPlace(ctx, pool)
	if err != nil {
		return err
	}
	plan, err := migrate.PlanOf(ctx, pool, tables...)
	if err != nil {
		return err
	}
	switch {
	case here.Schema == "" && here.Path == OwnSchema && !here.IsLockedOut:
		return createOwnSchema(ctx, pool, here, plan)
	case here.Schema == "":
		return fmt.Errorf("%w: no schema of the search_path %s exists and may be used by role %s: run CREATE SCHEMA NAME AUTHORIZATION %[3]s, "+
			"or GRANT USAGE, CREATE ON SCHEMA NAME TO %[3]s", ErrSchema, here.Path, here.Role)
	case len(plan.Clashes) > 0:
		return explainClashes(ctx, pool, program, here, plan, tables)
	case len(plan.Missing) > 0 && !here.MayCreate:
		return fmt.Errorf("%w: the migrations need a right: run GRANT CREATE ON SCHEMA %s TO %s", ErrSchema, here.Schema, here.Role)
	}
	return nil
}

const sqlPlace = `-- place
SELECT coalesce(quote_ident(current_schema()), ''), current_setting('search_path'), quote_ident(current_user),
  coalesce(has_schema_privilege(current_schema(), 'CREATE'), false),
  EXISTS (SELECT FROM pg_namespace WHERE nspname = '` + OwnSchema + `' AND NOT has_schema_privilege(oid, 'USAGE'))`

// place is a row of sqlPlace. Its names are quoted.
type place struct {
	Schema      string // "": none of the path can be used
	Path, Role  string
	MayCreate   bool
	IsLockedOut bool // of an OwnSchema that exists
}

func readPlace(ctx context.Context, pool *pgxpool.Pool) (place, error) {
	rows, _ := pool.Query(ctx, sqlPlace) // CollectExactlyOneRow returns its error
	return pgx.CollectExactlyOneRow(rows, pgx.RowToStructByPos[place])
}

// sqlHidden finds a table that the role would no longer see. By default, a role's search path begins with the schema of its name.
const sqlHidden = `-- hidden_table
SELECT coalesce(min(c.oid::regclass::text), '') FROM pg_class c, pg_settings s
WHERE current_user = '` + OwnSchema + `' AND s.name = 'search_path' AND s.reset_val LIKE '%$user%'
  AND c.relname = ANY($1) AND pg_get_userbyid(c.relowner) = current_user AND c.relnamespace::regnamespace::text = 'public'`

func createOwnSchema(ctx context.Context, pool *pgxpool.Pool, here place, plan migrate.Plan) error {
	var hidden string
	if err := pool.QueryRow(ctx, sqlHidden, namesOf(plan.Missing, "table")).Scan(&hidden); err != nil {
		return err
	}
	if hidden != "" {
		return fmt.Errorf("%w: schema %s would hide table %s from the role of the same name: run ALTER ROLE %[2]s SET search_path = public, "+
			"and reconnect its clients", ErrSchema, OwnSchema, hidden)
	}
	_, err := pool.Exec(ctx, `CREATE SCHEMA IF NOT EXISTS `+OwnSchema)
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	const (
		insufficientPrivilege = "42501"
		uniqueViolation       = "23505"
		duplicateSchema       = "42P06"
	)
	switch refusal.Code {
	case insufficientPrivilege:
		return fmt.Errorf("%w: role %s may not create a schema: as the database's owner, run CREATE SCHEMA %s AUTHORIZATION %[2]s",
			ErrSchema, here.Role, OwnSchema)
	case uniqueViolation, duplicateSchema: // another process was faster
		return nil
	}
	return err
}

func explainClashes(ctx context.Context, pool *pgxpool.Pool, program string, here place, plan migrate.Plan, tables []migrate.Schema) error {
	names := make([]string, len(plan.Clashes))
	for i, object := range plan.Clashes {
		names[i] = object.String()
	}
	clash := fmt.Errorf("%w: schema %s has %s, and %s needs the same name", ErrSchema, here.Schema, strings.Join(names, ", "), program)
	drop, err := dropOfLeftovers(ctx, pool, program, here, plan, tables)
	switch {
	case err != nil:
		return err
	case drop != "":
		return fmt.Errorf("%w. An earlier start has failed there, and has left tables without any email. "+
			"Drop them, so that a start without a search_path uses schema %s: %s", clash, OwnSchema, drop)
	case len(plan.Made) > 0:
		return fmt.Errorf("%w: rename yours, or move it to another schema", clash)
	default:
		return fmt.Errorf("%w: create an empty schema, and set search_path=SCHEMA in %s", clash, urlVariable(program))
	}
}

func namesOf(objects []migrate.Object, kind string) []string {
	var names []string
	for _, object := range objects {
		if object.Kind == kind {
			names = append(names, object.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
