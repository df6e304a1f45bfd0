package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/mailcmd"
	"mailproof/system/ops/outboxcmd"
)

func mailCommands(out io.Writer) []*cobra.Command {
	return mailcmd.Program{
		Name: "notifyd", Out: out, DeadLetters: true,
		Dead: func(cmd *cobra.Command, do func(context.Context, dlq.Operator) error) error {
			return operate(cmd, notifyd.Operate, do)
		},
		Unknown: func(cmd *cobra.Command, do func(context.Context, mailcmd.Unknowns) error) error {
			return operate(cmd, notifyd.OperateUnknown, func(ctx context.Context, u notifyd.Unknown) error { return do(ctx, u) })
		},
		Trace: func(cmd *cobra.Command, do func(context.Context, mailcmd.Tracer) error) error {
			return operate(cmd, notifyd.AskOffline, func(ctx context.Context, o notifyd.Offline) error { return do(ctx, o) })
		},
		Erase: func(cmd *cobra.Command, do func(context.Context, mailcmd.Eraser) error) error {
			return operate(cmd, withRowStore, func(ctx context.Context, store rowStore) error { return do(ctx, store) })
		},
		Purge: func(cmd *cobra.Command, do func(context.Context, mailcmd.Purge) error) error {
			return operate(cmd, withPurger, do)
		},
		Provider: func(cmd *cobra.Command, do func(context.Context, failover.Store) error) error {
			return operate(cmd, withProviders, do)
		},
		Retention: func() (time.Duration, error) {
			cfg, err := config.LoadForCommand()
			return cfg.Retention, err
		},
		NotErased: "the bookings of bookingd, events in Kafka, messages in RabbitMQ",
	}.Commands()
}

func (s rowStore) Erase(ctx context.Context, p retention.Person, dryRun bool) (retention.EraseReport, error) {
	return retention.Erase(ctx, s.pool, s.Store, p, retention.EraseOptions{DryRun: dryRun})
}

func withPurger(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, mailcmd.Purge) error) error {
	return withRowStore(ctx, cfg, log, func(ctx context.Context, s rowStore) error {
		return do(ctx, retention.Purger{DB: s.pool, Retention: cfg.Retention, Timeout: cfg.StatementTimeout, Parked: true}.All)
	})
}

func withProviders(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, failover.Store) error) error {
	if cfg.BackupSMTPAddr == "" {
		return errors.New(config.Prefix + "BACKUP_SMTP_ADDR is not set, so there is only one provider")
	}
	return withRowStore(ctx, cfg, log, func(ctx context.Context, s rowStore) error { return do(ctx, failover.Store{DB: s.pool}) })
}

func outboxCommand(out io.Writer) *cobra.Command {
	return outboxcmd.New(out, func(ctx context.Context) (*pgxpool.Pool, func(), error) {
		cfg, err := config.LoadForCommand()
		if err != nil {
			return nil, nil, err
		}
		pool, err := notifyd.Pool(ctx, cfg)
		if err != nil {
			return nil, nil, err
		}
		return pool, pool.Close, nil
	})
}
