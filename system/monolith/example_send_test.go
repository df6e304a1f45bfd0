package monolith

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/send"
)

// refund stores a refund and its receipt, both or neither. It may be repeated.
func refund(ctx context.Context, db *pgxpool.Pool, id, customer, amount string) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `INSERT INTO refunds (id) VALUES ($1) ON CONFLICT DO NOTHING`, id); err != nil {
			return err
		}
		return send.Request(ctx, tx, send.Email{
			Key: "refund-" + id, To: customer, Template: "refund", Data: map[string]any{"amount": amount},
		})
	})
}

// revoke marks a refund as revoked, and stops its receipt if there is still time.
func revoke(ctx context.Context, db *pgxpool.Pool, id string) (receipt send.Outcome, err error) {
	err = pgx.BeginFunc(ctx, db, func(tx pgx.Tx) (err error) {
		if _, err := tx.Exec(ctx, `UPDATE refunds SET revoked = true WHERE id = $1`, id); err != nil {
			return err
		}
		receipt, err = send.Cancel(ctx, tx, "refund-"+id)
		return err
	})
	return receipt, err
}
