package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/config"
	"mailproof/system/notify/dlq"
	"mailproof/system/notify/reconciler"
	"mailproof/system/notify/trace"
	"mailproof/system/notify/webhook"
)

// keyLifetime bounds repetitions where the mail server deduplicates. Resend does so under
// every policy.
func (s *service) keyLifetime(t contract.MailType) time.Duration {
	if t.Channel() == contract.SMS || s.cfg.Transport != "resend" && !s.cfg.Delivery().Idempotent(t) {
		return 0
	}
	return s.cfg.KeyLifetime
}

func (s *service) reconcilerConfig() reconciler.Config {
	return reconciler.Config{
		Store: s.store, Messages: s.messages, Count: s.metrics, Log: s.log,
		Bounds: reconciler.Bounds{
			Lease: s.cfg.Lease, Session: s.cfg.ServerSession, Processing: s.cfg.ProviderProcessing,
		},
		Idempotent: s.cfg.Delivery().Idempotent, KeyLifetime: s.cfg.KeyLifetime, Grace: s.cfg.ReconcilerInterval,
		Returned: s.recordReturned,
		Batch:    100, Timeout: s.cfg.StatementTimeout,
	}
}

// newReconciler makes the reconciler of emails. done closes its connections.
func (s *service) newReconciler() (r *reconciler.Reconciler, done func(), err error) {
	cfg := s.reconcilerConfig()
	if s.cfg.ProviderLogURL == "" {
		if s.cfg.Transport != "resend" || s.cfg.ResendList != "on" {
			return reconciler.New(cfg), func() {}, nil
		}
		list := reconciler.NewResendList(reconciler.ResendListConfig{
			URL: s.cfg.ResendURL, APIKey: s.cfg.ResendAPIKey, UserAgent: "notifyd-" + s.cfg.Instance + ".reconciler",
			Tag: mail.ResendTagKey, ValueOf: mail.ResendTag, Wrap: s.budget.Lookups,
		})
		cfg.Provider = list
		return reconciler.New(cfg), list.Close, nil
	}
	// An HTTP API also logs incomplete requests, so one attempt may leave more than
	// one line.
	log, err := reconciler.NewHTTPLog(s.cfg.ProviderLogURL, s.cfg.Transport == "smtp")
	if err != nil {
		return nil, nil, errors.New(config.Prefix + "PROVIDER_LOG_URL: " + err.Error())
	}
	cfg.Provider = log
	return reconciler.New(cfg), log.Close, nil
}

// reconcile looks into UNKNOWN emails and SMS until ctx ends. Each channel has its own rounds, so that a
// provider that is slow does not delay the other.
func (s *service) reconcile(ctx context.Context) error {
	r, done, err := s.newReconciler()
	if err != nil {
		return err
	}
	defer done()
	rounds := func(r *reconciler.Reconciler) {
		s.rounds(ctx, "reconciler", s.cfg.ReconcilerInterval, func(ctx context.Context) error {
			_, err := s.reconcileOnce(ctx, r, nil)
			return err
		})
	}
	var sms sync.WaitGroup
	if s.cfg.SendsSMS() {
		r, done := s.newSMSReconciler()
		defer done()
		sms.Go(func() { rounds(r) })
	}
	rounds(r)
	sms.Wait()
	return nil
}

// reconcileOnce makes one round, and ends the alerts whose email is not UNKNOWN
// any more, whoever moved it.
func (s *service) reconcileOnce(ctx context.Context, r *reconciler.Reconciler, choose func(delivery.Row) bool) (reconciler.Tally, error) {
	tally, failed := r.Round(ctx, choose)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	n, err := s.store.ResolveUnknown(ctx, string(alerts.MailUnknown))
	if n > 0 {
		s.log.Info("alerts resolved", "kind", string(alerts.MailUnknown), "count", n)
	}
	return tally, errors.Join(failed, err)
}

// Unknown lets an operator handle emails whose outcome is unknown.
type Unknown struct {
	s *service
	r *reconciler.Reconciler
}

// List returns UNKNOWN emails, the longest unknown first.
func (u Unknown) List(ctx context.Context, limit int) ([]delivery.Row, error) {
	if limit < 1 {
		return nil, fmt.Errorf("limit is %d, must be at least 1", limit)
	}
	return u.s.store.UnknownRows(ctx, delivery.After{}, limit)
}

// Reconcile looks into the email of a key, or into all with "".
func (u Unknown) Reconcile(ctx context.Context, key string) (reconciler.Tally, error) {
	choose := func(r delivery.Row) bool { return key == "" || r.DedupeKey == key }
	sms, done := u.s.newSMSReconciler()
	defer done()
	ofSMS, smsErr := sms.Round(ctx, choose)
	tally, err := u.s.reconcileOnce(ctx, u.r, choose)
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
	r, done, err := s.newReconciler()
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
	t := trace.Tracer{Store: o.s.store, Audit: dlq.Audit{DB: o.s.pool}, Reports: webhook.Reports{DB: o.s.pool}}
	if o.s.cfg.ProviderLogURL != "" {
		log, err := reconciler.NewHTTPLog(o.s.cfg.ProviderLogURL, o.s.cfg.Transport == "smtp")
		if err != nil {
			return trace.Report{}, err
		}
		defer log.Close()
		t.Log = log
	}
	ctx, cancel := context.WithTimeout(ctx, 2*o.s.cfg.StatementTimeout)
	defer cancel()
	return t.Of(ctx, asked)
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
