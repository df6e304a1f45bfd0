package wiring

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/feedback"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/provider"
)

// readsList reports whether the provider's log is Resend's list of emails.
func (s Settings) readsList() bool {
	return s.ProviderLogURL == "" && s.OverResend() && s.ResendList == "on"
}

func (p Process) listState() reconciler.ListState {
	return reconciler.ListState{DB: p.Pool, Timeout: p.StatementTimeout}
}

// providerLog is where the provider says which emails it has, or nil. done closes its connections.
func (p Process) providerLog() (log reconciler.Log, done func(), err error) {
	switch {
	case p.ProviderLogURL != "":
		// An HTTP API also logs incomplete requests, so one attempt may leave more than one line.
		l, err := reconciler.NewHTTPLog(p.ProviderLogURL, !p.OverResend())
		if err != nil {
			return nil, nil, fmt.Errorf("%sPROVIDER_LOG_URL: %w", p.prefix(), err)
		}
		return l, l.Close, nil
	case p.readsList():
		l := reconciler.NewResendList(reconciler.ResendListConfig{
			URL: p.ResendURL, APIKey: p.ResendAPIKey, UserAgent: p.processName() + ".reconciler",
			Tag: provider.ResendTagKey, ValueOf: provider.ResendTag, Wrap: p.Budget.Lookups,
		})
		return l, l.Close, nil
	}
	return nil, func() {}, nil
}

// ReconcilerConfig has everything but the provider's log.
func (p Process) ReconcilerConfig() reconciler.Config {
	return reconciler.Config{
		Store: p.Store.Outcomes(), Messages: p.Messages, Count: p.Metrics, Log: p.Log, Returned: p.RecordReturned,
		Bounds:     reconciler.Bounds{Lease: p.Lease, Session: p.ServerSession, Processing: p.ProviderProcessing},
		Idempotent: p.Delivery.Idempotent, KeyLifetime: cmp.Or(p.KeyLifetime, defaultKeyLifetime), Grace: p.ReconcilerInterval,
		Batch: 100, Timeout: p.StatementTimeout,
	}
}

// NewReconciler makes the reconciler of emails. done closes its connections.
func (p Process) NewReconciler() (r *reconciler.Reconciler, done func(), err error) {
	cfg := p.ReconcilerConfig()
	cfg.Provider, done, err = p.providerLog()
	if err != nil {
		return nil, nil, err
	}
	if p.readsList() {
		cfg.Unreachable = p.listState()
	}
	return reconciler.New(cfg), done, nil
}

// RunReconciler makes a round after each interval, until ctx ends. r is the reconciler of the channel. Of all
// processes, only one reads Resend's list in a round.
func (p Process) RunReconciler(ctx context.Context, channel contract.Channel, r *reconciler.Reconciler) {
	round := func(ctx context.Context) error {
		_, err := p.Reconcile(ctx, r, "")
		return err
	}
	p.Rounds(ctx, "reconciler", p.ReconcilerInterval, func(ctx context.Context) error {
		if channel == contract.Email && p.readsList() {
			return p.listState().InTurn(ctx, p.ReconcilerInterval, round)
		}
		return round(ctx)
	})
}

// Reconcile makes one round for the UNKNOWN email of a key, or for all with "". Then it ends the alerts whose email
// is not UNKNOWN any more, whoever moved it.
func (p Process) Reconcile(ctx context.Context, r *reconciler.Reconciler, key string) (reconciler.Tally, error) {
	tally, failed := r.Round(ctx, func(row delivery.Row) bool { return key == "" || row.DedupeKey == key })
	ctx, cancel := context.WithTimeout(ctx, p.StatementTimeout)
	defer cancel()
	n, err := p.Store.Outcomes().ResolveUnknown(ctx, string(alerts.MailUnknown))
	if n > 0 {
		p.Log.Info("alerts resolved", "kind", string(alerts.MailUnknown), "count", n)
	}
	return tally, errors.Join(failed, err)
}

// RecordReturned does for an email that the reconciler found in the provider's list what the webhook of the same
// event does. A bounce in the list has no type and no reply, so it suppresses nobody. It may be repeated.
func (p Process) RecordReturned(ctx context.Context, row delivery.Row, providerID, event string) error {
	if event == feedback.Blocklisted.Event {
		reason := feedback.Blocklisted.Suppress
		suppress := func(store *delivery.Store) error {
			return store.Suppressions().SuppressRecipient(ctx, reason, row.DedupeKey, "")
		}
		if err := suppressions.Once(ctx, p.Pool, p.Store, suppressions.Digest(row.DedupeKey+providerID, reason), suppress); err != nil {
			return err
		}
	}
	if err := p.Store.Outcomes().Bounced(ctx, row.DedupeKey); err != nil {
		return err
	}
	fresh, err := resendhook.Reports{DB: p.Pool}.Write(ctx, row.ID, resendhook.Report{Event: event, ProviderID: providerID})
	if err == nil && fresh {
		p.Metrics.ProviderReport(row.Type.Lane(), event)
	}
	return err
}

// ListUnknown returns UNKNOWN emails, the longest unknown first.
func (p Process) ListUnknown(ctx context.Context, limit int) ([]delivery.Row, error) {
	if limit < 1 {
		return nil, fmt.Errorf("limit is %d, must be at least 1", limit)
	}
	return p.Store.Outcomes().UnknownRows(ctx, delivery.After{}, limit)
}

// Trace shows what happened to the email of a dedupe key, or to those of a booking.
func (p Process) Trace(ctx context.Context, asked string) (trace.Report, error) {
	t := trace.Tracer{Store: p.Store, Audit: dlq.Audit{DB: p.Pool}, Reports: resendhook.Reports{DB: p.Pool}, Monolith: p.Program == Monolithd}
	if p.ProviderLogURL != "" { // Resend's list takes too long
		log, done, err := p.providerLog()
		if err != nil {
			return trace.Report{}, err
		}
		defer done()
		t.Log = log
	}
	ctx, cancel := context.WithTimeout(ctx, 2*p.StatementTimeout)
	defer cancel()
	return t.Of(ctx, asked)
}
