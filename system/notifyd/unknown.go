package notifyd

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/reconciler"
)

// reconcile looks into UNKNOWN emails and SMS until ctx ends. Each channel has its own rounds, so that a
// provider that is slow does not delay the other.
func (s *service) reconcile(ctx context.Context) error {
	r, done, err := s.shared().NewReconciler()
	if err != nil {
		return err
	}
	defer done()
	var sms sync.WaitGroup
	if s.cfg.SendsSMS() {
		r, done := s.newSMSReconciler()
		defer done()
		sms.Go(func() { s.shared().RunReconciler(ctx, contract.SMS, r) })
	}
	s.shared().RunReconciler(ctx, contract.Email, r)
	sms.Wait()
	return nil
}

// Unknown lets an operator handle emails whose outcome is unknown.
type Unknown struct {
	s *service
	r *reconciler.Reconciler
}

// List returns UNKNOWN emails, the longest unknown first.
func (u Unknown) List(ctx context.Context, limit int) ([]delivery.Row, error) {
	return u.s.shared().ListUnknown(ctx, limit)
}

// MessageIDs returns the Message-ID of each row, or "" if it is not known.
func (u Unknown) MessageIDs(ctx context.Context, rows []delivery.Row) ([]string, error) {
	return u.s.shared().MessageIDs(ctx, u.s.bounces, rows)
}

// Reconcile looks into the email of a key, or into all with "".
func (u Unknown) Reconcile(ctx context.Context, key string) (reconciler.Tally, error) {
	sms, done := u.s.newSMSReconciler()
	defer done()
	ofSMS, smsErr := u.s.shared().Reconcile(ctx, sms, key)
	tally, err := u.s.shared().Reconcile(ctx, u.r, key)
	for result, n := range ofSMS {
		tally[result] += n
	}
	return tally, errors.Join(err, smsErr)
}

// OperateUnknown runs do for a command: without bridge, workers and HTTP, but
// with a publisher. Mail events are written (the service's relay publishes them).
func OperateUnknown(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, Unknown) error) error {
	s, err := build(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer s.pool.Close()
	r, done, err := s.shared().NewReconciler()
	if err != nil {
		return err
	}
	defer done()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	published := make(chan error, 1)
	go func() { published <- s.publisher.RunBriefly(ctx) }()
	err = do(ctx, Unknown{s, r})
	stop()
	return errors.Join(err, <-published)
}

// Offline answers commands from the database alone.
type Offline struct{ s *service }

// Trace shows what happened to the email of a dedupe key, or to those of a booking.
func (o Offline) Trace(ctx context.Context, asked string) (trace.Report, error) {
	return o.s.shared().Trace(ctx, asked)
}

// AskOffline runs do for a command that only reads the database: it connects to
// nothing else.
func AskOffline(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, Offline) error) error {
	s, err := build(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer s.close()
	return do(ctx, Offline{s})
}
