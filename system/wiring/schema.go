package wiring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/platform/pgsession"
)

// OwnSchema is the schema of a new monolithd.
const OwnSchema = "mailproof"

// ErrSchema marks a state of the database that only an operator can repair. The error names the remedy.
var ErrSchema = errors.New("cannot use the database")

// NeedsOperator reports whether err is [ErrSchema].
func NeedsOperator(err error) bool { return errors.Is(err, ErrSchema) }

// NewPool is [pgsession.WatchedPool] for sessions that use the schema of the installation.
func NewPool(ctx context.Context, program, url, name string, most int32, limit time.Duration, onError func()) (*pgxpool.Pool, error) {
	config, err := pgsession.PoolConfig(url, name, most, limit, onError)
	if err != nil {
		return nil, err
	}
	finder := &SchemaFinder{Program: program}
	isUsable := config.PrepareConn
	config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
		if ok, err := isUsable(ctx, conn); !ok || err != nil {
			return ok, err
		}
		err := finder.Enter(ctx, conn)
		return err == nil, err
	}
	return pgxpool.NewWithConfig(ctx, config)
}

// SchemaFinder chooses the schema of the tables. The first of these applies:
//
//  1. the search_path that the URL names;
//  2. the installation on the role's search path, or that in [OwnSchema];
//  3. the only other installation of monolithd;
//  4. [OwnSchema] for monolithd, and the role's search path for notifyd.
//
// It refuses to choose between two. Once it has found an installation it keeps to it, whatever is installed later.
type SchemaFinder struct {
	Program string

	mu      sync.Mutex
	isFound bool
	path    string // "": that of the role
}

// entered is a key of a connection's custom data. Its value is false while there is no installation.
const entered = "mailproof/system/wiring.entered"

// Enter gives a session the search path of the installation. Until there is one, each call looks again.
func (f *SchemaFinder) Enter(ctx context.Context, conn *pgx.Conn) error {
	data := conn.PgConn().CustomData()
	isFinal, wasHere := data[entered].(bool)
	if isFinal {
		return nil
	}
	if namesSearchPath(conn.Config().RuntimeParams) {
		data[entered] = true
		return nil
	}
	if wasHere {
		if _, err := conn.Exec(ctx, `RESET search_path`); err != nil {
			return err
		}
	}
	path, isFound, err := f.find(ctx, conn)
	if err != nil {
		return err
	}
	if path == "" && !isFound {
		return nil
	}
	if path != "" {
		if err := pgsession.Set(ctx, conn.PgConn(), map[string]string{"search_path": path}); err != nil {
			return err
		}
	}
	data[entered] = isFound
	return nil
}

func namesSearchPath(params map[string]string) bool {
	for name, value := range params {
		if name == "options" {
			name = strings.ReplaceAll(value, "-", "_") // Postgres also reads --search-path
		}
		if strings.Contains(strings.ToLower(name), "search_path") {
			return true
		}
	}
	return false
}

func (f *SchemaFinder) find(ctx context.Context, conn *pgx.Conn) (path string, isFound bool, err error) {
	f.mu.Lock()
	path = f.path
	isFound = f.isFound
	f.mu.Unlock()
	if isFound {
		return path, true, nil
	}
	found, err := f.installation(ctx, conn)
	if err != nil {
		return "", false, err
	}
	if found != nil {
		path = found.path()
	} else if f.Program == Monolithd {
		path = OwnSchema
	}
	if path != "" {
		if err := pgsession.CheckOwn(ctx, conn.PgConn(), &conn.Config().Config); err != nil {
			return "", false, explainPooler(err)
		}
	}
	if found == nil {
		return path, false, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.path, f.isFound = path, true
	return path, true, nil
}

func explainPooler(err error) error {
	if errors.Is(err, pgsession.ErrShared) {
		return fmt.Errorf("%w: use a direct database URL, or pool_mode = session", err)
	}
	return err
}

const sqlInstallations = `-- installations
SELECT quote_ident(n.nspname), pg_table_is_visible(c.oid), n.nspname IS NOT DISTINCT FROM current_schema(),
  EXISTS (SELECT FROM pg_class o WHERE o.relname = 'goose_orders' AND o.relnamespace = n.oid),
  has_schema_privilege(n.oid, 'USAGE'), current_setting('search_path')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE c.relname = 'goose_delivery' ORDER BY 1`

// installation is a row of sqlInstallations.
type installation struct {
	Schema        string // quoted
	IsOnPath      bool
	IsFirstOnPath bool
	IsOfMonolithd bool
	MayUse        bool
	RolesPath     string
}

// path keeps the role's schemas for an installation that has always had them, because an operator's trigger may need them.
func (i installation) path() string {
	switch {
	case !i.IsOnPath, i.Schema == OwnSchema:
		return i.Schema
	case i.IsFirstOnPath:
		return ""
	default:
		return i.Schema + ", " + i.RolesPath
	}
}

// installation returns nil if there is none.
func (f *SchemaFinder) installation(ctx context.Context, conn *pgx.Conn) (*installation, error) {
	rows, _ := conn.Query(ctx, sqlInstallations, pgx.QueryExecModeExec) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[installation])
	if err != nil {
		return nil, fmt.Errorf("find the schema: %w", err)
	}
	candidates := slices.DeleteFunc(slices.Clone(all), func(i installation) bool { return !i.IsOnPath && i.Schema != OwnSchema })
	if len(candidates) == 0 {
		candidates = slices.DeleteFunc(all, func(i installation) bool { return !i.IsOfMonolithd })
	}
	switch {
	case len(candidates) == 0:
		return nil, nil
	case len(candidates) > 1:
		return nil, fmt.Errorf("%w: schemas %s and %s both have mailproof's tables: add search_path=SCHEMA to %s, to choose one",
			ErrSchema, candidates[0].Schema, candidates[1].Schema, urlVariable(f.Program))
	case !candidates[0].MayUse:
		return nil, fmt.Errorf("%w: this role may not use schema %s, which has mailproof's tables: connect as their owner, "+
			"or add search_path=SCHEMA to %s for a separate installation", ErrSchema, candidates[0].Schema, urlVariable(f.Program))
	}
	return &candidates[0], nil
}

func urlVariable(program string) string { return strings.ToUpper(program) + "_DATABASE_URL" }
