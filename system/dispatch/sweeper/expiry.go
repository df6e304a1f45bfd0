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
	*delivery.Store
	Pool   *pgxpool.Pool
	Raiser *alerts.Raiser
}

// Expire ends rows and raises their alerts, both or neither.
func (s Postgres) Expire(ctx context.Context, limit int) (rows []delivery.Row, err error) {
	var announceAlerts func()
	err = pgx.BeginFunc(ctx, s.Pool, func(tx pgx.Tx) error {
		inside := s.On(tx)
		rows, err = inside.Expire(ctx, limit)
		if err != nil {
			return err
		}
		announceAlerts, err = s.Raiser.RaiseIn(ctx, inside, AlertsOf(rows)...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}
	announceAlerts()
	return rows, nil
}
