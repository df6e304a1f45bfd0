package bounce

import (
	"cmp"
	"errors"
	"fmt"

	"mailproof/system/httpserver"
	"mailproof/system/mail"
)

// Settings are variables that notifyd and monolithd share.
type Settings struct {
	BounceAddress           string `env:"BOUNCE_ADDRESS" doc:"envelope sender over SMTP, to which mail servers return bounces; empty: the address of MAIL_FROM"`
	SESWebhookPassword      string `env:"SES_WEBHOOK_PASSWORD" secret:"all" doc:"password that SNS sends to /webhooks/ses at WEBHOOK_ADDR by basic authentication, with any user; empty: not accepted"`
	SendGridWebhookKey      string `env:"SENDGRID_WEBHOOK_KEY" doc:"verification key of SendGrid's signed event webhook to /webhooks/sendgrid at WEBHOOK_ADDR; empty: not accepted"`
	PostmarkWebhookPassword string `env:"POSTMARK_WEBHOOK_PASSWORD" secret:"all" doc:"password that Postmark sends to /webhooks/postmark at WEBHOOK_ADDR by basic authentication, with any user; empty: not accepted"`
	MailgunWebhookKey       string `env:"MAILGUN_WEBHOOK_KEY" secret:"all" doc:"HTTP webhook signing key of Mailgun, for /webhooks/mailgun at WEBHOOK_ADDR; empty: not accepted"`
}

// CheckBounces returns the mistakes of the settings. Each begins with the name of a variable, without its prefix.
func (s Settings) CheckBounces() (out []error) {
	check := func(name string, err error) {
		if err != nil {
			out = append(out, fmt.Errorf("%s: %w", name, err))
		}
	}
	if name, address, err := mail.ParseFrom(s.BounceAddress); s.BounceAddress != "" && (err != nil || name != "" || address != s.BounceAddress) {
		check("BOUNCE_ADDRESS", fmt.Errorf("is %q, must be an address such as bounces@shop.test", s.BounceAddress))
	}
	check("SES_WEBHOOK_PASSWORD", httpserver.CheckToken(s.SESWebhookPassword))
	check("POSTMARK_WEBHOOK_PASSWORD", httpserver.CheckToken(s.PostmarkWebhookPassword))
	if s.SendGridWebhookKey != "" && sendGridKey(s.SendGridWebhookKey) == nil {
		check("SENDGRID_WEBHOOK_KEY", errors.New("must be the verification key that SendGrid shows: an ECDSA public key in base64"))
	}
	if httpserver.CheckToken(s.MailgunWebhookKey) != nil {
		check("MAILGUN_WEBHOOK_KEY", errors.New("must be the HTTP webhook signing key that Mailgun shows"))
	}
	return out
}

// EnvelopeSender returns the address for MAIL FROM, given that of the header From.
func (s Settings) EnvelopeSender(from string) string { return cmp.Or(s.BounceAddress, from) }
