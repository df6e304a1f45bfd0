package monolith

import (
	"context"
	"errors"
	"log/slog"

	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/platform/migrate"
)

// Operator does what the commands for operators ask for. It sends nothing: a running monolithd does.
type Operator struct{ s *Service }

var errNoTables = errors.New("the database lacks the tables of monolithd: check " + Prefix + "DATABASE_URL, or run: monolithd migrate")

// Operate runs do for a command.
func Operate(ctx context.Context, cfg Config, log *slog.Logger, do func(context.Context, Operator) error) error {
	s, err := build(cfg, log)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.checkTables(ctx); err != nil {
		return err
	}
	return do(ctx, Operator{s})
}

// checkTables also refuses the database of notifyd, where a change needs an event and a wake-up message.
func (s *Service) checkTables(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	ok, err := migrate.IsCurrent(ctx, s.pool, tables()...)
	if err == nil && !ok {
		return errNoTables
	}
	return err
}

// Dead lists, replays and discards DEAD emails, and sends an email again.
func (o Operator) Dead() dlq.Operator {
	s := o.s
	return dlq.Operator{Store: s.emails, DB: s.pool, Attempts: s.cfg.MaxAttempts, Syncer: dlq.Syncer{
		Queue: noDeadLetters{}, Rows: s.emails.Rows(), Discards: dlq.Audit{DB: s.pool}, Messages: s.messages, Count: s.metrics, Log: s.log,
		Timeout: s.cfg.StatementTimeout,
	}}
}

// noDeadLetters replaces the dead-letter queue of notifyd: the table is the only list of DEAD emails.
type noDeadLetters struct{}

func (noDeadLetters) Count(context.Context) (int, error) { return 0, nil }

func (noDeadLetters) Browse(context.Context, func([]dlq.DeadLetter) error) error { return nil }

// List returns UNKNOWN emails, the longest unknown first.
func (o Operator) List(ctx context.Context, limit int) ([]delivery.Row, error) {
	return o.s.shared().ListUnknown(ctx, limit)
}

// MessageIDs returns the Message-ID of each row, or "" if it is not known.
func (o Operator) MessageIDs(ctx context.Context, rows []delivery.Row) ([]string, error) {
	return o.s.shared().MessageIDs(ctx, o.s.bounces, rows)
}

// Reconcile asks the provider about the UNKNOWN email of a key, or about all with "".
func (o Operator) Reconcile(ctx context.Context, key string) (reconciler.Tally, error) {
	return o.s.shared().Reconcile(ctx, o.s.reconciler, key)
}

// Trace shows what happened to the email of a dedupe key, or to those of an order.
func (o Operator) Trace(ctx context.Context, asked string) (trace.Report, error) {
	return o.s.shared().Trace(ctx, asked)
}

// Erase removes one person's data from the emails and the orders.
func (o Operator) Erase(ctx context.Context, p retention.Person, dryRun bool) (retention.EraseReport, error) {
	return retention.Erase(ctx, o.s.pool, o.s.emails, p, retention.EraseOptions{DryRun: dryRun, Monolith: true})
}

// Purge deletes the content of discarded emails whose retention is over.
func (o Operator) Purge(ctx context.Context, dryRun bool) (retention.PurgeReport, error) {
	return o.s.purger().All(ctx, dryRun)
}

func (s *Service) purger() retention.Purger {
	return retention.Purger{DB: s.pool, Retention: s.cfg.Retention, Timeout: s.cfg.StatementTimeout}
}
