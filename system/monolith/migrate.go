package monolith

import (
	"context"
	"embed"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery/alerts"
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/ops/readiness"
	"mailproof/system/platform/migrate"
	"mailproof/system/platform/retry"
	"mailproof/system/wiring"
	audit "mailproof/system/wiring/migrations"
)

//go:embed migrations/*.sql
var migrations embed.FS

// tables are those of monolithd, in the order of their migrations.
func tables() []migrate.Schema {
	orders := migrate.Schema{
		Name: "orders", Files: migrations, Dir: "migrations", VersionTable: "goose_orders", Lock: 0x6f7264657273, // "orders"
	}
	return []migrate.Schema{deliverytables.Schema(), audit.Schema(), orders}
}

// Migrate waits for the database, and creates or updates the tables, as each start does.
func Migrate(ctx context.Context, cfg Config, log *slog.Logger) error {
	pool, err := cfg.newPool(" migrations", 2, 0, func() {})
	if err != nil {
		return err
	}
	defer pool.Close()
	connecting := retry.Retrier{Backoff: retry.Default(), Timeout: cfg.StatementTimeout, Log: log}
	if err := connecting.Do(ctx, "connect to Postgres", wiring.NeedsOperator, pool.Ping); err != nil {
		return err
	}
	return migrateOn(migrate.WithLog(ctx, log), pool)
}

func migrateOn(ctx context.Context, pool *pgxpool.Pool) error {
	if err := wiring.PrepareSchema(ctx, pool, wiring.Monolithd, tables()...); err != nil {
		return err
	}
	for _, t := range tables() {
		if err := migrate.Up(ctx, pool, t); err != nil {
			return err
		}
	}
	return nil
}

// prepare waits for the database and makes its tables. It fails only with [wiring.ErrSchema], or when ctx ends.
func (s *Service) prepare(ctx context.Context) error {
	migrating := s.retry
	migrating.Timeout = 0 // migrations take locks and may be long
	err := migrating.Do(migrate.WithLog(ctx, s.log), "prepare the database", wiring.NeedsOperator, func(ctx context.Context) error {
		pool, err := s.cfg.newPool(" migrations", 2, 0, func() {})
		if err != nil {
			return err
		}
		defer pool.Close()
		if err := migrateOn(ctx, pool); err != nil {
			return err
		}
		if err := s.bounces.Load(ctx); err != nil {
			return err
		}
		if err := s.accounts.Router.Load(ctx); err != nil {
			return err
		}
		_, err = pool.Exec(ctx, deleteReservationsSQL)
		return err
	})
	if wiring.NeedsOperator(err) {
		alert := alerts.Alert{Kind: alerts.NotReady, Subject: string(readiness.Postgres), Detail: "monolithd-" + s.cfg.Instance + " has stopped: " + err.Error()}
		return errors.Join(err, s.alerts.PostUnstored(ctx, alert, time.Now()))
	}
	return err
}

func (c Config) newPool(suffix string, most int32, limit time.Duration, onError func()) (*pgxpool.Pool, error) {
	return wiring.NewPool(context.Background(), wiring.Monolithd, c.DatabaseURL, "monolithd-"+c.Instance+suffix, most, limit, onError)
}
