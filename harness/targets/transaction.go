package targets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Transaction says how an application ends the transaction in which it has called an SQL function of monolithd.
type Transaction struct {
	Open     time.Duration // after the call
	Rollback bool
}

// shopConnections is how many transactions can be open at once.
const shopConnections = 20

// openShop returns the connections of an application that shares monolithd's database. They pass no proxy.
func openShop(ctx context.Context, url string) (*pgxpool.Pool, error) {
	cfg, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	cfg.MaxConns = shopConnections
	return pgxpool.NewWithConfig(ctx, cfg)
}

var (
	errCommit     = errors.New("commit")
	errRolledBack = errors.New("rolled back")

	// refusalCodes has the HTTP status that each SQLSTATE of the functions stands for.
	refusalCodes = map[string]int{"MP400": http.StatusBadRequest, "MP409": http.StatusConflict}
)

// transact makes one call in a transaction of its own. Only after errCommit may a failed one have taken effect.
func transact(ctx context.Context, shop *pgxpool.Pool, op string, n Notification) (answer string, err error) {
	tx, err := shop.Begin(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = tx.Rollback(ctx) }() // a failure closes the connection, which rolls back too
	answer, err = callFunction(ctx, tx, op, n)
	if err != nil {
		return "", err
	}
	if !sleep.For(ctx, n.Transaction.Open) {
		return "", ctx.Err()
	}
	if n.Transaction.Rollback {
		return "", fmt.Errorf("%w after the answer %q", errRolledBack, answer)
	}
	if err := tx.Commit(ctx); err != nil {
		return "", fmt.Errorf("%w: %w", errCommit, err)
	}
	return answer, nil
}

// callFunction follows docs/system/send-in-a-transaction.md.
func callFunction(ctx context.Context, tx pgx.Tx, op string, n Notification) (answer string, err error) {
	email, err := json.Marshal(n.request())
	if err != nil {
		return "", err
	}
	var row pgx.Row
	switch op {
	case evidence.OpNotify:
		row = tx.QueryRow(ctx, `SELECT mailproof.request_email($1)`, email)
	case evidence.OpReplace:
		row = tx.QueryRow(ctx, `SELECT mailproof.replace_email($1)`, email)
	case "cancel":
		row = tx.QueryRow(ctx, `SELECT mailproof.cancel_email($1)`, n.Key)
	default:
		row = tx.QueryRow(ctx, `SELECT coalesce(lower(mailproof.email_status($1) ->> 'status'), '')`, n.Key)
	}
	err = row.Scan(&answer)
	return answer, err
}
