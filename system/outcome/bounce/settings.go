package bounce

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"mailproof/system/platform/httpserver"
	"mailproof/system/render"
)

// Settings are variables that notifyd and monolithd share.
type Settings struct {
	BounceAddress           string `env:"BOUNCE_ADDRESS" doc:"envelope sender over SMTP, to which mail servers return bounces; it opens /webhooks/email at WEBHOOK_ADDR; empty: the address of MAIL_FROM"`
	EmailWebhookDisabled    bool   `env:"EMAIL_WEBHOOK_DISABLED" envDefault:"false" doc:"closes /webhooks/email although BOUNCE_ADDRESS or EMAIL_WEBHOOK_PASSWORD is set"`
	EmailWebhookPassword    string `env:"EMAIL_WEBHOOK_PASSWORD" secret:"all" doc:"opens /webhooks/email, which takes bounce emails, for this password by basic authentication, with any user; NEW,OLD accepts both"`
	SESWebhookPassword      string `env:"SES_WEBHOOK_PASSWORD" secret:"all" doc:"password that SNS sends to /webhooks/ses at WEBHOOK_ADDR by basic authentication, with any user; NEW,OLD accepts both; empty: not accepted"`
	SendGridWebhookKey      string `env:"SENDGRID_WEBHOOK_KEY" lines:"several" doc:"verification key of SendGrid's signed event webhook to /webhooks/sendgrid at WEBHOOK_ADDR; NEW,OLD accepts both; empty: not accepted"`
	PostmarkWebhookPassword string `env:"POSTMARK_WEBHOOK_PASSWORD" secret:"all" doc:"password that Postmark sends to /webhooks/postmark at WEBHOOK_ADDR by basic authentication, with any user; NEW,OLD accepts both; empty: not accepted"`
	MailgunWebhookKey       string `env:"MAILGUN_WEBHOOK_KEY" secret:"all" doc:"HTTP webhook signing key of Mailgun, for /webhooks/mailgun at WEBHOOK_ADDR; NEW,OLD accepts both; empty: not accepted"`
}

// CheckBounces returns the mistakes of the settings. Each begins with the name of a variable, without its prefix.
func (s Settings) CheckBounces() (out []error) {
	check := func(name string, err error) {
		if err != nil {
			out = append(out, fmt.Errorf("%s: %w", name, err))
		}
	}
	if name, address, err := render.ParseFrom(s.BounceAddress); s.BounceAddress != "" && (err != nil || name != "" || address != s.BounceAddress) {
		check("BOUNCE_ADDRESS", fmt.Errorf("is %q, must be an address such as bounces@shop.test", s.BounceAddress))
	}
	check("EMAIL_WEBHOOK_PASSWORD", httpserver.CheckToken(s.EmailWebhookPassword))
	check("SES_WEBHOOK_PASSWORD", httpserver.CheckToken(s.SESWebhookPassword))
	check("POSTMARK_WEBHOOK_PASSWORD", httpserver.CheckToken(s.PostmarkWebhookPassword))
	if s.SendGridWebhookKey != "" && sendGridKeys(s.SendGridWebhookKey) == nil {
		check("SENDGRID_WEBHOOK_KEY", errors.New("must be the verification key that SendGrid shows: an ECDSA public key in base64, or NEW,OLD"))
	}
	if httpserver.CheckToken(s.MailgunWebhookKey) != nil {
		check("MAILGUN_WEBHOOK_KEY", errors.New("must be the HTTP webhook signing key that Mailgun shows"))
	}
	return out
}

// HasProviderWebhook reports that the settings open the route of an email provider.
func (s Settings) HasProviderWebhook() bool {
	return cmp.Or(s.SESWebhookPassword, s.SendGridWebhookKey, s.PostmarkWebhookPassword, s.MailgunWebhookKey) != ""
}

// secrets returns the values that a setting accepts. A single password may contain a comma, so the whole
// is always one of them, and NEW,OLD is split only if both parts are long enough to be passwords.
func secrets(setting string) []string {
	if setting == "" {
		return nil
	}
	parts := strings.Split(setting, ",")
	isTooShort := func(part string) bool { return part == "" || httpserver.CheckToken(part) != nil }
	if len(parts) != 2 || slices.ContainsFunc(parts, isTooShort) {
		return []string{setting}
	}
	return append(parts, setting)
}

// acceptsEmails reports whether /webhooks/email is open. With a bounce address, anybody can write to that address anyway.
func (s Settings) acceptsEmails() bool {
	isUsed := s.EmailWebhookPassword != "" || s.BounceAddress != ""
	return isUsed && !s.EmailWebhookDisabled
}

// warnings describes settings that are valid, but probably not what the operator wants.
func (s Settings) warnings() (out []string) {
	for name, setting := range map[string]string{
		"EMAIL_WEBHOOK_PASSWORD": s.EmailWebhookPassword, "SES_WEBHOOK_PASSWORD": s.SESWebhookPassword,
		"POSTMARK_WEBHOOK_PASSWORD": s.PostmarkWebhookPassword, "MAILGUN_WEBHOOK_KEY": s.MailgunWebhookKey,
	} {
		if strings.Contains(setting, ",") && len(secrets(setting)) == 1 {
			out = append(out, name+" has a comma, but is used as one value: NEW,OLD needs two values of at least 16 characters")
		}
	}
	return out
}

// EnvelopeSender returns the address for MAIL FROM, given that of the header From.
func (s Settings) EnvelopeSender(from string) string { return cmp.Or(s.BounceAddress, from) }
