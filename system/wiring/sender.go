package wiring

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/worker"
	"mailproof/system/intake/request"
	"mailproof/system/outcome/bounce"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// defaultKeyLifetime is for a Config that was not read from the environment.
const defaultKeyLifetime = 23 * time.Hour

// DefaultPolicy is that of all emails but marketing: a rare duplicate is better than a loss.
func (s Settings) DefaultPolicy() delivery.Policy {
	if s.OverResend() {
		return delivery.Idempotent
	}
	return delivery.AtLeastOnce
}

// Sender makes a sender for the primary account, with one connection for each name.
func (s Settings) Sender(names []string) (provider.EmailSender, error) {
	if s.OverResend() {
		return provider.NewResendSender(provider.ResendConfig{URL: s.ResendURL, APIKey: s.ResendAPIKey, UserAgents: names, SendTimeout: s.SendDeadline})
	}
	return s.primary().Sender(names, s.SendDeadline, s.DotTimeout)
}

func (s Settings) primary() failover.Login {
	return failover.Login{Addr: s.SMTPAddr, User: s.SMTPUser, Password: s.SMTPPassword, TLS: s.SMTPTLS, Settings: s.SMTPSettings}
}

func (s Settings) backup() failover.Login {
	return failover.Login{
		Name: failover.Backup, Addr: s.BackupSMTPAddr, User: s.BackupSMTPUser, Password: s.BackupSMTPPassword, TLS: s.BackupSMTPTLS,
		Settings: provider.SMTPSettings{SMTPHelo: s.SMTPHelo}, Limits: budget.Limits{Rate: s.BackupSMTPRate}, ProbeRecipient: s.BackupProbeRecipient,
	}
}

func (s Settings) logins(further []failover.Login) []failover.Login {
	return append([]failover.Login{s.primary(), s.backup()}, further...)
}

func (s Settings) envelopeFrom() string {
	_, from, _ := render.ParseFrom(s.MailFrom) // Problems has checked it
	return s.EnvelopeSender(from)
}

// CheckLogins is [failover.CheckLogins] for the primary, the backup and the program's further accounts.
func (s Settings) CheckLogins(ctx context.Context, out io.Writer, further ...failover.Login) error {
	return failover.CheckLogins(ctx, out, s.envelopeFrom(), s.logins(further)...)
}

// LoadTemplates reads the built-in templates and the operator's own.
func (s Settings) LoadTemplates() (*render.Templates, error) {
	templates, err := render.LoadTemplatesWithFallback(s.Templates, s.FallbackLocale)
	if err != nil {
		return nil, fmt.Errorf("%sTEMPLATES: %w", s.prefix(), err)
	}
	return templates, nil
}

// Render returns the function that makes an email's bytes from its row.
func (s Settings) Render(r *render.Renderer, requests *request.Service, bounces *bounce.Service) func(delivery.Row) ([]byte, error) {
	if s.OverResend() {
		return worker.Renderer(requests.Checking(r.RenderResend))
	}
	return bounces.Renderer(requests.Checking(r.Render))
}

// MessageIDs returns that of each row, or "" if it is not known. Resend chooses its own.
func (s Settings) MessageIDs(ctx context.Context, bounces *bounce.Service, rows []delivery.Row) ([]string, error) {
	if s.OverResend() {
		return make([]string, len(rows)), nil
	}
	_, from, _ := render.ParseFrom(s.MailFrom) // Problems has checked it; a command may have none
	return bounces.MessageIDs(ctx, rows, from[strings.LastIndexByte(from, '@')+1:])
}

// NewBudget makes the budget of the primary account. A daily quota of 0 means none.
func (p Process) NewBudget(dailyQuota, reserve int) *budget.Budget {
	account := p.SMTPUser + "@" + p.SMTPAddr
	if p.OverResend() {
		account = "resend" // the limit is that of a team, whatever the key
	}
	return budget.New(budget.Config{
		Limits:  budget.Limits{Rate: p.ProviderRate, DailyQuota: dailyQuota, Reserve: reserve},
		Account: account, Store: budget.Postgres{Pool: p.Pool}, Log: p.Log,
	})
}

// NewAccounts connects the primary, the backup and the program's further accounts.
func (p Process) NewAccounts(further ...failover.Login) *accounts.Accounts {
	return accounts.New(accounts.Process{
		Name: p.processName(), From: p.envelopeFrom(), SendDeadline: p.SendDeadline, DotTimeout: p.DotTimeout,
		Budget: p.Budget, Budgets: budget.Postgres{Pool: p.Pool}, Choice: failover.Store{DB: p.Pool}.Choice, BackupAfter: p.BackupAfter,
		Alerts: p.Alerts, Metrics: p.Metrics, Log: p.Log,
	}, p.logins(further)...)
}

// Relays judges the bad addresses of the primary, the backup and the program's further accounts.
func (p Process) Relays(further ...failover.Login) suppressions.Relays {
	addrs := map[string]string{}
	for _, login := range p.logins(further) {
		addrs[login.Name] = login.Addr
	}
	return suppressions.Relays{DB: p.Pool, Program: p.Program, Addrs: addrs, Raise: p.Alerts.Raise}
}

// KeyLifetimeOf bounds repetitions where the mail server deduplicates (OB-09), and is 0 elsewhere. Resend
// deduplicates under every policy.
func (p Process) KeyLifetimeOf(t contract.MailType) time.Duration {
	deduplicates := p.OverResend() || p.Delivery.Idempotent(t)
	if t.Channel() == contract.SMS || !deduplicates {
		return 0
	}
	return cmp.Or(p.KeyLifetime, defaultKeyLifetime)
}
