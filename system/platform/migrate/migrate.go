// Package migrate brings the tables of one package of the system to their newest
// version. Each package that owns tables has its own migrations, version table
// and lock, so that each can grow without the others and services can share a
// database or not.
//
// It guarantees that any number of processes may migrate at once: a session's
// advisory lock lets one run while the others wait, and then find nothing to do.
// It refuses a pooler that shares sessions, where that lock would not hold.
//
// A migration waits only briefly for a lock that blocks others, and tries again until it gets it. An autovacuum gives way to it.
// No other timeout ends a migration, whatever the role's settings are, and none ends a concurrent index build.
//
// Of the system it imports only pgsession and retry.
package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"

	"mailproof/system/platform/pgsession"
	"mailproof/system/platform/retry"
)

// Schema is the tables of one package.
type Schema struct {
	// Name is for errors.
	Name string
	// Files has the migrations as *.sql in its folder Dir.
	Files fs.FS
	Dir   string
	// VersionTable is where goose notes what has run.
	VersionTable string
	// Lock is the key of the advisory lock, the package's own.
	Lock int64
	// Skip is the version of a released migration that a later one replaces; 0: none. It is noted as
	// run, so that an earlier release does not miss it.
	Skip int64
}

// Up migrates the database of a pool, which stays open. The lock lives on one
// connection for the whole run, so the pool must not go through a transaction
// pooler.
func Up(ctx context.Context, pool *pgxpool.Pool, s Schema) error {
	if err := CheckOwnSession(ctx, pool); err != nil {
		return s.wrap(err)
	}
	db := sql.OpenDB(connector{stdlib.GetPoolConnector(pool)})
	return s.wrap(errors.Join(s.up(ctx, db), db.Close()))
}

// UpURL is [Up] over connections of its own.
// Of several hosts in the URL, it uses one that accepts writes.
func UpURL(ctx context.Context, url string, s Schema) error {
	pool, err := pgsession.Pool(ctx, url, "migrate "+s.Name, 2, 0)
	if err != nil {
		return s.wrap(err)
	}
	defer pool.Close()
	return Up(ctx, pool, s)
}

func (s Schema) wrap(err error) error {
	if err != nil {
		return fmt.Errorf("migrate %s: %w", s.Name, err)
	}
	return nil
}

func (s Schema) up(ctx context.Context, db *sql.DB) error {
	files, err := fs.Sub(s.Files, s.Dir)
	if err != nil {
		return err
	}
	// Asked for once a second, for as long as another process migrates.
	locker, err := lock.NewPostgresSessionLocker(lock.WithLockID(s.Lock), lock.WithLockTimeout(1, math.MaxUint32))
	if err != nil {
		return err
	}
	options := []goose.ProviderOption{
		goose.WithTableName(s.VersionTable), goose.WithSessionLocker(locker),
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()),
	}
	if s.Skip > 0 {
		names, _ := fs.Glob(files, fmt.Sprintf("%05d_*.sql", s.Skip)) // only a bad pattern is an error
		options = append(options, goose.WithExcludeNames(names), goose.WithGoMigrations(goose.NewGoMigration(s.Skip, nil, nil)))
	}
	p, err := goose.NewProvider(goose.DialectPostgres, db, files, options...)
	if err != nil {
		return err
	}
	return s.retryForLocks(ctx, db, func() error {
		_, err := p.Up(ctx)
		return err
	})
}

// retryForLocks calls up again until it gets its locks. A migration's transaction is rolled back in between, so
// it holds no lock during the pause. One without a transaction starts again, as it does after a crash.
func (s Schema) retryForLocks(ctx context.Context, db *sql.DB, up func() error) error {
	for n := 1; ; n++ {
		err := up()
		if !missedLock(err) {
			return err
		}
		if retry.LogWorthy(n) {
			logOf(ctx).Warn("migration waits for another transaction, such as a backup", "schema", s.Name, "tries", n, "error", err)
		}
		if stopped := retry.Sleep(ctx, pause.After(n)); stopped != nil {
			return errors.Join(stopped, err)
		}
		if err := s.interruptVacuum(ctx, db, err); err != nil {
			return err
		}
	}
}

// pause is longer than lockWait, so that the statements that have waited behind a try catch up before the next.
var pause = retry.Backoff{First: time.Second, Max: 4 * time.Second}

func missedLock(err error) bool {
	const lockNotAvailable, deadlockDetected = "55P03", "40P01"
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refusal.Code == lockNotAvailable || refusal.Code == deadlockDetected)
}

type logKey struct{}

// WithLog returns a context whose migrations report to log that they wait. The default is [slog.Default].
func WithLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

func logOf(ctx context.Context) *slog.Logger {
	if log, ok := ctx.Value(logKey{}).(*slog.Logger); ok {
		return log
	}
	return slog.Default()
}

// CheckOwnSession refuses a pool that goes through a transaction pooler.
func CheckOwnSession(ctx context.Context, pool *pgxpool.Pool) error {
	err := pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		return pgsession.CheckOwn(ctx, conn.Conn().PgConn(), &conn.Conn().Config().Config)
	})
	if errors.Is(err, pgsession.ErrShared) {
		return fmt.Errorf("%w: migrate with a direct database URL, or with pool_mode = session", err)
	}
	return err
}
