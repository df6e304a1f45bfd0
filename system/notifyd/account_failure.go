package notifyd

import (
	"context"
	"errors"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/worker"
	"mailproof/system/platform/logging"
)

// wakeCopyWithin leaves a webhook time for its other statements while RabbitMQ is away.
const wakeCopyWithin = time.Second

// accountFailures takes Resend's reports that it has given up an accepted email because of the account.
type accountFailures struct {
	*connections
	budget *budget.Budget
}

// record pauses sending and keeps the email, as after such a reply to a request. It may be repeated.
func (s accountFailures) record(ctx context.Context, row delivery.Row, reason string) error {
	var next delivery.Row
	err := pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) (err error) {
		next, err = s.store.On(tx).Resends().Replace(ctx, row)
		return err
	})
	_, isRefused := errors.AsType[*delivery.SendAgainRefused](err)
	switch {
	case errors.Is(err, delivery.ErrReplaced):
		return nil
	case isRefused || errors.Is(err, delivery.ErrNoRow):
		s.log.Warn("failed email not sent again", logging.DedupeKey, row.DedupeKey, "error", err)
		s.budget.AccountFailed()
	case err != nil:
		return err
	default:
		s.budget.AccountFailed()
		s.wakeCopy(ctx, next)
	}
	alert := alerts.Alert{
		Kind: alerts.SenderRejected, EventID: row.EventIDText(),
		Detail: "Resend accepted an email, and then gave it up: " + logging.Plain(reason, 500),
	}
	alert.Subject, alert.Occurrence = s.budget.Incident(ctx, string(alert.Kind), row.Type.Lane(), worker.IncidentGap)
	return s.alerts.Raise(ctx, alert)
}

func (s accountFailures) wakeCopy(ctx context.Context, row delivery.Row) {
	ctx, cancel := context.WithTimeout(ctx, wakeCopyWithin)
	defer cancel()
	s.log.Info("second email created", logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText())
	err := s.messages.Publish(ctx, wakeup.Message(row))
	if err == nil {
		err = s.store.Intake().MarkPublished(ctx, []uuid.UUID{row.ID})
	}
	if err != nil {
		s.log.Warn("second email not marked as published, the sweeper will recover it", logging.DedupeKey, row.DedupeKey, "error", err)
	}
}
