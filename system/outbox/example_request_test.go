package outbox_test

import (
	"context"
	"encoding/json"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/outbox"
)

// runRelay makes the table outbox in your database, and publishes its events until ctx ends.
func runRelay(ctx context.Context, databaseURL string, brokers []string) error {
	if err := outbox.Migrate(ctx, databaseURL); err != nil {
		return err
	}
	relay, err := outbox.NewRelay(outbox.Config{DatabaseURL: databaseURL, Brokers: brokers})
	if err != nil {
		return err
	}
	return relay.Run(ctx)
}

// requestReceipt belongs in the transaction that stores the refund.
func requestReceipt(ctx context.Context, tx pgx.Tx, topic, id, customer, amount string) error {
	key := "refund-" + id
	event := map[string]any{
		"event_type": "NotificationRequested", "version": 1, "occurred_at": time.Now(),
		"notification": map[string]any{"key": key, "to": customer, "template": "refund", "data": map[string]any{"amount": amount}},
	}
	_, err := outbox.Write(ctx, tx, outbox.Event{
		Topic: topic, Key: key, Type: "NotificationRequested",
		Body: func(uuid.UUID) ([]byte, error) { return json.Marshal(event) },
	})
	return err
}
