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
	"mailproof/system/dispatch/worker"
	"mailproof/system/platform/logging"
)

// wakeCopyWithin leaves a webhook time for its other statements while RabbitMQ is away.
const wakeCopyWithin = time.Second

// accountFailed takes Resend's report that it has given up an accepted email because of the account. As after such a reply
// to a request, sending pauses and the email is kept. It may be repeated.
func (s *service) accountFailed(ctx context.Context, row delivery.Row, reason string) error {
	var next delivery.Row
	err := pgx.BeginFunc(ctx, s.marketingPool, func(tx pgx.Tx) (err error) {
		next, err = s.marketingStore.On(tx).Replace(ctx, row)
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
	return s.marketingAlerts.Raise(ctx, alert)
}

func (s *service) wakeCopy(ctx context.Context, row delivery.Row) {
	ctx, cancel := context.WithTimeout(ctx, wakeCopyWithin)
	defer cancel()
	s.log.Info("second email created", logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventIDText())
	err := s.marketingMessages.Publish(ctx, wakeup.Message(row))
	if err == nil {
		err = s.marketingStore.MarkPublished(ctx, []uuid.UUID{row.ID})
	}
	if err != nil {
		s.log.Warn("second email not marked as published, the sweeper will recover it", logging.DedupeKey, row.DedupeKey, "error", err)
	}
}
