package monolith

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/httpserver"
	"mailproof/system/internal/bounce"
	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
	"mailproof/system/notify/reconciler"
	"mailproof/system/notify/webhook"
	"mailproof/system/notify/worker"
)

func (c Config) overResend() bool { return c.Transport == "resend" }

// connectionNames gives each attempt in progress a name of its own in the mail server's log.
func (c Config) connectionNames() []string {
	names := make([]string, c.maxWorkers()+c.SlowSends)
	for i := range names {
		names[i] = fmt.Sprintf("monolithd-%s.%d", c.Instance, i+1)
	}
	return names
}

func (c Config) sender() (mail.EmailSender, error) {
	names := c.connectionNames()
	if c.overResend() {
		return mail.NewResendSender(mail.ResendConfig{URL: c.ResendURL, APIKey: c.ResendAPIKey, UserAgents: names, SendTimeout: c.SendDeadline})
	}
	return c.logins()[0].Sender(names, c.SendDeadline, c.DotTimeout)
}

// logins are the primary and the backup.
func (c Config) logins() []failover.Login {
	return []failover.Login{
		{Addr: c.SMTPAddr, User: c.SMTPUser, Password: c.SMTPPassword, TLS: c.SMTPTLS, Settings: c.SMTPSettings},
		{
			Name: failover.Backup, Addr: c.BackupSMTPAddr, User: c.BackupSMTPUser, Password: c.BackupSMTPPassword, TLS: c.BackupSMTPTLS,
			Settings: mail.SMTPSettings{SMTPHelo: c.SMTPHelo}, Limits: budget.Limits{Rate: c.BackupSMTPRate}, ProbeRecipient: c.BackupProbeRecipient,
		},
	}
}

// CheckLogins logs in at both providers, if there is a backup, and prints the results. Only a rejection is an error.
func CheckLogins(ctx context.Context, out io.Writer, cfg Config) error {
	_, from, _ := mail.ParseFrom(cfg.MailFrom) // Load has checked it
	return failover.CheckLogins(ctx, out, cfg.EnvelopeSender(from), cfg.logins()...)
}

func (s *Service) render(r *mail.Renderer) func(delivery.Row) ([]byte, error) {
	if s.cfg.overResend() {
		return worker.Renderer(r.RenderResend)
	}
	return s.bounces.Renderer(r.Render)
}

// webhooks listens for bounces and complaints, if an address is set. run serves them.
func (s *Service) webhooks(ctx context.Context) (run func(context.Context) error, addr string, err error) {
	if s.cfg.WebhookAddr == "" {
		return func(context.Context) error { return nil }, "", nil
	}
	server, err := httpserver.Listen(ctx, httpserver.Config{
		Addr: s.cfg.WebhookAddr, Log: s.log,
		AtOnce: 2, // orders and workers need the other database connections
		Refuse: func(w http.ResponseWriter, status int, why string) { http.Error(w, why, status) },
	})
	if err != nil {
		return nil, "", fmt.Errorf(Prefix+"WEBHOOK_ADDR: %w", err)
	}
	mux := http.NewServeMux()
	s.bounces.Routes(mux, server)
	for _, t := range s.cfg.types() {
		s.metrics.StartWebhooks([]string{t.Lane()}, append(webhook.Results(), bounce.Unreadable), webhook.Events())
	}
	return func(ctx context.Context) error { return server.Run(ctx, mux, 2*time.Second) }, server.Addr(), nil
}

// account names what the provider's limits apply to. At Resend that is a team, whatever the key.
func (c Config) account() string {
	if c.overResend() {
		return "resend"
	}
	return c.SMTPUser + "@" + c.SMTPAddr
}

// keyLifetime bounds repetitions where the mail server deduplicates (OB-09). Resend does so under every policy.
func (c Config) keyLifetime() time.Duration {
	if !c.overResend() && c.Policy != delivery.Idempotent {
		return 0
	}
	return cmp.Or(c.KeyLifetime, 23*time.Hour)
}

// providerLog is where the provider says which emails it has, or nil. done closes its connections.
func (s *Service) providerLog() (log reconciler.Log, done func(), err error) {
	switch {
	case s.cfg.ProviderLogURL != "":
		// An HTTP API also logs incomplete requests, so one attempt may leave more than one line.
		l, err := reconciler.NewHTTPLog(s.cfg.ProviderLogURL, !s.cfg.overResend())
		if err != nil {
			return nil, nil, fmt.Errorf(Prefix+"PROVIDER_LOG_URL: %w", err)
		}
		return l, l.Close, nil
	case s.cfg.overResend() && s.cfg.ResendList == "on":
		l := reconciler.NewResendList(reconciler.ResendListConfig{
			URL: s.cfg.ResendURL, APIKey: s.cfg.ResendAPIKey, UserAgent: "monolithd-" + s.cfg.Instance + ".reconciler",
			Tag: mail.ResendTagKey, ValueOf: mail.ResendTag, Wrap: s.budget.Lookups,
		})
		return l, l.Close, nil
	}
	return nil, func() {}, nil
}

func (s *Service) newReconciler(log reconciler.Log) *reconciler.Reconciler {
	return reconciler.New(reconciler.Config{
		Store: s.emails, Messages: s.messages, Count: s.metrics, Log: s.log, Provider: log,
		Bounds:     reconciler.Bounds{Lease: s.cfg.Lease, Session: s.cfg.ServerSession, Processing: s.cfg.ProviderProcessing},
		Idempotent: s.cfg.delivery().Idempotent, KeyLifetime: s.cfg.keyLifetime(), Grace: s.cfg.ReconcilerInterval,
		Batch: 100, Timeout: s.cfg.StatementTimeout,
		Returned: func(ctx context.Context, row delivery.Row, providerID, event string) error {
			fresh, err := webhook.Reports{DB: s.pool}.Write(ctx, row.ID, webhook.Report{Event: event, ProviderID: providerID})
			if fresh {
				s.metrics.ProviderReport(row.Type.Lane(), event)
			}
			return err
		},
	})
}

// reconcile looks into the UNKNOWN email of a key, or into all with "". Then it ends the alerts
// whose email is not UNKNOWN any more, whoever moved it.
func (s *Service) reconcile(ctx context.Context, key string) (reconciler.Tally, error) {
	tally, failed := s.reconciler.Round(ctx, func(r delivery.Row) bool { return key == "" || r.DedupeKey == key })
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	_, err := s.emails.ResolveUnknown(ctx, string(alerts.MailUnknown))
	return tally, errors.Join(failed, err)
}
