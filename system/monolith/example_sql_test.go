package monolith

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

func refundOrder(ctx context.Context, db *sql.DB, order, customer, amount string) (bool, error) {
	email, err := json.Marshal(map[string]any{
		"key": "refund-" + order, "to": customer, "template": "refund", "data": map[string]any{"amount": amount},
	})
	if err != nil {
		return false, err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return false, err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(ctx, `INSERT INTO refunds (id) VALUES ($1) ON CONFLICT DO NOTHING`, order); err != nil {
		return false, err
	}
	if _, err := tx.ExecContext(ctx, `SELECT mailproof.cancel_email($1)`, "reminder-"+order); err != nil {
		return false, err
	}
	if _, err := tx.ExecContext(ctx, `SELECT mailproof.request_email($1)`, string(email)); err != nil {
		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.Code == "MP409" {
			return false, nil
		}
		return false, err
	}
	err = tx.Commit()
	return err == nil, err
}
