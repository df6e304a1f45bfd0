package notifyd

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery/holds"
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/delivery/parked"
	"mailproof/system/notifyd/config"
	"mailproof/system/outbox"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/migrate"
	"mailproof/system/platform/retry"
	"mailproof/system/wiring"
	"mailproof/system/wiring/migrations"
)

// Pool returns a pool with a limit on the time of each statement. It does not
// connect yet.
func Pool(ctx context.Context, cfg config.Config) (*pgxpool.Pool, error) {
	return poolOf(ctx, cfg, "", cfg.Pool)
}

// poolOf returns a pool of at most `most` connections. suffix is added to its
// application_name.
func poolOf(ctx context.Context, cfg config.Config, suffix string, most int32) (*pgxpool.Pool, error) {
	return watchedPool(ctx, cfg, suffix, most, func() {})
}

// watchedPool is poolOf with the onError of [pgsession.WatchedPool].
func watchedPool(ctx context.Context, cfg config.Config, suffix string, most int32, onError func()) (*pgxpool.Pool, error) {
	return wiring.NewPool(ctx, wiring.Notifyd, cfg.DatabaseURL, "notifyd-"+cfg.Instance+suffix, most, cfg.StatementTimeout, onError)
}

// Migrate brings the database to the newest version; it waits for the database.
func Migrate(ctx context.Context, cfg config.Config, log *slog.Logger) error {
	// Migrations take locks and may be long: no statement timeout for them.
	cfg.StatementTimeout = 0
	ctx = migrate.WithLog(ctx, log)
	pool, err := Pool(ctx, cfg)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := waitForDatabase(ctx, pool, retrier(log, metrics.New(), 5*time.Second)); err != nil {
		return err
	}
	if err := wiring.PrepareSchema(ctx, pool, wiring.Notifyd, tables()...); err != nil {
		return err
	}
	for _, t := range []migrate.Schema{deliverytables.Schema(), outbox.Schema(), parked.Schema()} {
		if err := migrate.Up(ctx, pool, t); err != nil {
			return err
		}
	}
	if err := holds.Adopt(ctx, pool); err != nil {
		return err
	}
	return migrations.Up(ctx, pool)
}

// tables are those of notifyd.
func tables() []migrate.Schema {
	return []migrate.Schema{deliverytables.Schema(), outbox.Schema(), parked.Schema(), migrations.Schema()}
}

func retrier(log *slog.Logger, m *metrics.Set, timeout time.Duration) retry.Retrier {
	return retry.Retrier{Backoff: retry.Default(), Timeout: timeout, Log: log, Count: m}
}

func waitForDatabase(ctx context.Context, pool *pgxpool.Pool, r retry.Retrier) error {
	return r.Do(ctx, "connect to Postgres", wiring.NeedsOperator, pool.Ping)
}

// errNoSchema is retried, because a migration may be running.
var errNoSchema = errors.New("the tables are not there, run: notifyd migrate")

func waitForSchema(ctx context.Context, pool *pgxpool.Pool, r retry.Retrier) error {
	return r.Do(ctx, "wait for the tables", nil, func(ctx context.Context) error {
		ok, err := migrate.IsCurrent(ctx, pool, tables()...)
		if err == nil && !ok {
			err = errNoSchema
		}
		return err
	})
}
