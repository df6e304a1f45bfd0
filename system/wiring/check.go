package wiring

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/failover"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/httpserver/sendtoken"
	"mailproof/system/platform/pgsession"
	"mailproof/system/platform/secreturl"
	"mailproof/system/render"
)

const (
	minProviderRate = 0.01
	// resendKeyLifetime is when Resend forgets a key, and would send its email again (OB-09).
	resendKeyLifetime = 24 * time.Hour
)

// report records a mistake. Its text begins with the name of a variable, without the prefix.
type report func(format string, args ...any)

// Missing returns what the transport needs and lacks. It also works on settings that could not all be read, so
// that one error names everything that is missing.
func (s Settings) Missing() []error {
	switch {
	case s.Transport != "smtp" && !s.OverResend():
		return []error{fmt.Errorf("%sTRANSPORT: is %q, must be smtp or resend", s.prefix(), s.Transport)}
	case s.OverResend() && s.ResendAPIKey == "":
		return []error{errors.New(s.prefix() + "RESEND_API_KEY: must be set")}
	case !s.OverResend() && s.SMTPAddr == "":
		return []error{errors.New(s.prefix() + "SMTP_ADDR: must be set")}
	}
	return nil
}

// MissingToRun returns what only the running service needs and lacks; a command that sends nothing does without.
// vars is the environment, and further are the program's own accounts.
func (s Settings) MissingToRun(vars map[string]string, further ...failover.Login) (missing []error) {
	if s.MailFrom == "" {
		missing = append(missing, errors.New(s.prefix()+"MAIL_FROM: must be set to the sender, such as My Shop <hello@shop.test>"))
	}
	for _, login := range s.logins(further) {
		if err := login.CheckTLSIsChosen(); err != nil && !s.OverResend() {
			missing = append(missing, fmt.Errorf("%s%w", s.prefix(), err))
		}
	}
	if err := httpserver.CheckAccess(s.prefix(), s.HTTPToken, s.HTTPAuth); err != nil && vars[s.prefix()+"HTTP_ADDR"] != "" {
		missing = append(missing, err)
	}
	if needing := s.needingWebhookAddr(vars); len(needing) > 0 && vars[s.prefix()+"WEBHOOK_ADDR"] == "" {
		missing = append(missing, fmt.Errorf("%sWEBHOOK_ADDR: must be set with %s, because only that address serves webhooks and unsubscribe links",
			s.prefix(), strings.Join(needing, " and ")))
	}
	return missing
}

// needingWebhookAddr returns the variables that are set, and that are of no use unless others can reach WEBHOOK_ADDR.
func (s Settings) needingWebhookAddr(vars map[string]string) []string {
	names := []string{
		"UNSUBSCRIBE_URL", "TWILIO_CALLBACK_URL", "RESEND_WEBHOOK_SECRET",
		"SES_WEBHOOK_PASSWORD", "SENDGRID_WEBHOOK_KEY", "POSTMARK_WEBHOOK_PASSWORD", "MAILGUN_WEBHOOK_KEY",
	}
	if !s.EmailWebhookDisabled {
		names = append(names, "EMAIL_WEBHOOK_PASSWORD")
	}
	return slices.DeleteFunc(names, func(name string) bool { return vars[s.prefix()+name] == "" })
}

// Problems returns one error for each wrong value. policies are those of the program's emails, by the names of
// their variables.
func (s Settings) Problems(policies map[string]delivery.Policy) []error {
	var problems []error
	bad := func(format string, args ...any) {
		problems = append(problems, fmt.Errorf(s.prefix()+format, args...))
	}
	s.checkURLs(bad)
	s.checkAccounts(bad)
	s.checkResend(bad, policies)
	s.checkTokens(bad)
	return problems
}

// CheckSending returns what loading the templates and making the sender would refuse. It opens no connection.
func (s Settings) CheckSending() error {
	_, templatesErr := s.LoadTemplates()
	sender, err := s.Sender([]string{s.processName() + ".1"})
	switch {
	case err == nil:
		err = sender.Close()
	case s.OverResend():
		err = fmt.Errorf("%sRESEND_URL, RESEND_API_KEY: %w", s.prefix(), err)
	default:
		err = fmt.Errorf("%sSMTP_*: %w", s.prefix(), err)
	}
	return errors.Join(templatesErr, err)
}

// checkURLs quotes no value, because a URL may hold a password.
func (s Settings) checkURLs(bad report) {
	if err := pgsession.CheckURL(s.DatabaseURL); err != nil {
		bad("DATABASE_URL: %w", err)
	}
	for _, text := range s.AMQPURLs {
		if err := checkURL(text, "amqp", "amqps"); err != nil {
			bad("AMQP_URLS: each URL %w", err)
		}
	}
	if err := checkWebURL(s.ProviderLogURL); err != nil {
		bad("PROVIDER_LOG_URL: %w", err)
	}
	if err := checkWebURL(s.AlertWebhook); err != nil {
		bad("ALERT_WEBHOOK: %w", err)
	}
}

func checkURL(text string, schemes ...string) error {
	if _, ok := parseURL(text, schemes...); !ok || strings.ContainsFunc(text, unicode.IsSpace) {
		return fmt.Errorf("must be %s://…, without quotes or spaces; percent-encode special characters in a password", strings.Join(schemes, "://… or "))
	}
	return secreturl.Check(text)
}

// checkWebURL accepts an empty text.
func checkWebURL(text string) error {
	if text == "" {
		return nil
	}
	if u, ok := parseURL(text, "http", "https"); ok && u.Hostname() == "" {
		return errors.New("has no host")
	}
	return checkURL(text, "http", "https")
}

func parseURL(text string, schemes ...string) (*url.URL, bool) {
	u, err := url.Parse(text)
	return u, err == nil && slices.Contains(schemes, u.Scheme)
}

func (s Settings) checkAccounts(bad report) {
	if _, _, err := render.ParseFrom(s.MailFrom); s.MailFrom != "" && err != nil {
		bad("MAIL_FROM: is %q: %w", s.MailFrom, err)
	}
	if !slices.Contains([]string{"", "off", "starttls", "implicit"}, s.SMTPTLS) {
		bad("SMTP_TLS: is %q, must be off, starttls or implicit", s.SMTPTLS)
	}
	for _, err := range slices.Concat(s.CheckSMTP(s.SMTPUser, s.SMTPPassword), s.backup().Check(s.Transport), s.CheckBounces()) {
		bad("%w", err)
	}
	if s.ProviderRate > 0 && s.ProviderRate < minProviderRate {
		bad("PROVIDER_RATE: is %g a second, must be %g at least; for a limit per day, notifyd has NOTIFYD_PROVIDER_DAILY_QUOTA", s.ProviderRate, minProviderRate)
	}
	if s.BackupAfter > 0 && s.BackupAfter < failover.MinBackupAfter {
		bad("BACKUP_AFTER: is %s, must be at least %s", s.BackupAfter, failover.MinBackupAfter)
	}
}

func (s Settings) checkResend(bad report, policies map[string]delivery.Policy) {
	if s.ResendList != "on" && s.ResendList != "off" {
		bad("RESEND_LIST: is %q, must be on or off", s.ResendList)
	}
	if !s.OverResend() {
		return
	}
	if !isConfidential(s.ResendURL) {
		bad("RESEND_URL: must be https://…; http is for loopback addresses only, the key would travel in the clear")
	}
	if s.KeyLifetime+s.Lease >= resendKeyLifetime {
		bad("KEY_LIFETIME: is %s, with %sLEASE it must stay below the 24h that Resend keeps a key", s.KeyLifetime, s.prefix())
	}
	for name, policy := range policies {
		if policy == delivery.AtLeastOnce {
			bad("%s: is at-least-once: Resend forgets a key after 24h, and would send a duplicate; use idempotent", name)
		}
	}
}

// isConfidential reports whether requests to a URL are encrypted, or stay on this machine.
func isConfidential(text string) bool {
	u, ok := parseURL(text, "http", "https")
	if !ok || checkWebURL(text) != nil {
		return false
	}
	return u.Scheme == "https" || httpserver.Loopback(u.Hostname())
}

func (s Settings) checkTokens(bad report) {
	if err := httpserver.CheckToken(s.HTTPToken); err != nil {
		bad("HTTP_TOKEN: %w", err)
	}
	if _, err := sendtoken.Parse(s.SendTokens, s.HTTPToken); err != nil {
		bad("SEND_TOKENS: %w", err)
	}
	if err := errors.Join(httpserver.CheckToken(s.SupportToken), sendtoken.CheckReadOnly(s.SupportToken, s.SendTokens, s.HTTPToken)); err != nil {
		bad("SUPPORT_TOKEN: %w", err)
	}
}
