package notifyd

import (
	"context"

	"mailproof/system/dispatch/dlq"
)

func operator(c *connections) dlq.Operator {
	return dlq.Operator{Syncer: syncer(c), Store: c.store, DB: c.pool, Attempts: c.cfg.MaxAttempts}
}

func syncer(c *connections) dlq.Syncer {
	return dlq.Syncer{
		Queue: dlq.BrokerQueue{URLs: c.cfg.AMQPURLs, Name: "notifyd-" + c.cfg.Instance + " dead letters"},
		Rows:  c.store.Rows(), Discards: dlq.Audit{DB: c.pool}, Messages: c.messages, Count: c.metrics, Log: c.log, Timeout: c.cfg.StatementTimeout,
	}
}

func deadLetterRound(c *connections) func(context.Context) error {
	queue := syncer(c)
	unreadable := 0
	return func(ctx context.Context) (err error) {
		unreadable, err = queue.Round(ctx, unreadable)
		return err
	}
}
