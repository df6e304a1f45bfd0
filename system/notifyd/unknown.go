package notifyd

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/bounce"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/wiring"
)

// reconcile looks into UNKNOWN emails and SMS until ctx ends. Each channel has its own rounds, so that a
// provider that is slow does not delay the other.
func reconcile(ctx context.Context, shared wiring.Process, sms *smsAccounts) error {
	r, done, err := shared.NewReconciler()
	if err != nil {
		return err
	}
	defer done()
	var ofSMS sync.WaitGroup
	if sms.cfg.SendsSMS() {
		r, done := sms.newReconciler()
		defer done()
		ofSMS.Go(func() { shared.RunReconciler(ctx, contract.SMS, r) })
	}
	shared.RunReconciler(ctx, contract.Email, r)
	ofSMS.Wait()
	return nil
}

// Unknown lets an operator handle emails whose outcome is unknown.
type Unknown struct {
	shared  wiring.Process
	bounces *bounce.Service
	sms     *smsAccounts
	r       *reconciler.Reconciler
}

// List returns UNKNOWN emails, the longest unknown first.
func (u Unknown) List(ctx context.Context, limit int) ([]delivery.Row, error) {
	return u.shared.ListUnknown(ctx, limit)
}

// MessageIDs returns the Message-ID of each row, or "" if it is not known.
func (u Unknown) MessageIDs(ctx context.Context, rows []delivery.Row) ([]string, error) {
	return u.shared.MessageIDs(ctx, u.bounces, rows)
}

// Reconcile looks into the email of a key, or into all with "".
func (u Unknown) Reconcile(ctx context.Context, key string) (reconciler.Tally, error) {
	sms, done := u.sms.newReconciler()
	defer done()
	ofSMS, smsErr := u.shared.Reconcile(ctx, sms, key)
	tally, err := u.shared.Reconcile(ctx, u.r, key)
	for result, n := range ofSMS {
		tally[result] += n
	}
	return tally, errors.Join(err, smsErr)
}

// OperateUnknown runs do for a command: without bridge, workers and HTTP, but
// with a publisher. Mail events are written (the service's relay publishes them).
func OperateUnknown(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, Unknown) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		r, done, err := s.shared.NewReconciler()
		if err != nil {
			return err
		}
		defer done()
		return s.tickets.publishing(ctx, func(ctx context.Context) error { return do(ctx, Unknown{s.shared, s.bounces, s.sms, r}) })
	})
}
