package sweeper

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// Postgres is the [Store] of notifyd and monolithd. It lets no email expire without its alert.
type Postgres struct {
	delivery.Sweeps
	store  *delivery.Store
	Pool   *pgxpool.Pool
	raiser *alerts.Raiser
}

// NewPostgres takes a store on pool.
func NewPostgres(pool *pgxpool.Pool, store *delivery.Store, raiser *alerts.Raiser) Postgres {
	return Postgres{Sweeps: store.Sweeps(), store: store, Pool: pool, raiser: raiser}
}

// UnknownRows is [delivery.Outcomes.UnknownRows].
func (s Postgres) UnknownRows(ctx context.Context, after delivery.After, limit int) ([]delivery.Row, error) {
	return s.store.Outcomes().UnknownRows(ctx, after, limit)
}

// Expire ends rows and raises their alerts, both or neither.
func (s Postgres) Expire(ctx context.Context, limit int) (rows []delivery.Row, err error) {
	var announceAlerts func()
	err = pgx.BeginFunc(ctx, s.Pool, func(tx pgx.Tx) error {
		inside := s.store.On(tx)
		rows, err = inside.Sweeps().Expire(ctx, limit)
		if err != nil {
			return err
		}
		announceAlerts, err = s.raiser.RaiseIn(ctx, inside.Incidents(), AlertsOf(rows)...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}
	announceAlerts()
	return rows, nil
}
