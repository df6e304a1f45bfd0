package notify

import (
	"errors"
	"fmt"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/notify/config"
	"mailproof/system/notify/webhook"
	"mailproof/system/notify/worker"
)

// connectionNames gives each attempt in progress a name of its own, so that the mail server's
// log says who held a session.
func connectionNames(cfg config.Config, lane string, connections int) []string {
	names := make([]string, connections)
	for i := range names {
		names[i] = fmt.Sprintf("notifyd-%s.%s-%d", cfg.Instance, lane, i+1)
	}
	return names
}

// newSender makes the sender of one lane of emails.
func newSender(cfg config.Config, t contract.MailType, connections int) (mail.EmailSender, error) {
	names := connectionNames(cfg, t.Lane(), connections)
	if cfg.Transport == "resend" {
		return mail.NewResendSender(mail.ResendConfig{
			URL: cfg.ResendURL, APIKey: cfg.ResendAPIKey, UserAgents: names, SendTimeout: cfg.SendDeadline,
		})
	}
	return mail.NewSMTPSender(cfg.ApplyTo(mail.SMTPConfig{
		Addr: cfg.SMTPAddr, Names: names, StartTLS: cfg.SMTPTLS == "starttls", TLS: cfg.SMTPTLS == "implicit",
		Username: cfg.SMTPUser, Password: cfg.SMTPPassword, SendTimeout: cfg.SendDeadline, DotTimeout: cfg.DotTimeout,
		Pipelining: true,
	}))
}

func newRenderer(cfg config.Config, links mail.LinkSigner) (*mail.Renderer, error) {
	templates, err := mail.LoadTemplates(cfg.Templates)
	if err != nil {
		return nil, fmt.Errorf(config.Prefix+"TEMPLATES: %w", err)
	}
	return mail.NewRenderer(mail.RendererConfig{From: cfg.MailFrom, UnsubscribeURL: cfg.UnsubscribeURL, Signer: links, Templates: templates})
}

// render makes an email's bytes from its row.
func (s *service) render() func(delivery.Row) ([]byte, error) {
	if s.cfg.Transport == "resend" {
		return worker.Renderer(s.renderer.RenderResend)
	}
	return s.bounces.Renderer(s.renderer.Render)
}

// Check returns what [Run] would refuse in a configuration that [config.Load] accepted: the
// templates, and the settings of the transport. It opens no connection.
func Check(cfg config.Config) error {
	_, rendererErr := newRenderer(cfg, nil)
	sender, err := newSender(cfg, contract.TicketConfirmation, 1)
	if err == nil {
		err = sender.Close()
	}
	var secretErr error
	if cfg.ResendWebhookSecret != "" {
		if _, secretErr = webhook.New(webhook.Config{Secret: cfg.ResendWebhookSecret}); secretErr != nil {
			secretErr = fmt.Errorf("%sRESEND_WEBHOOK_SECRET: %w", config.Prefix, secretErr)
		}
	}
	return errors.Join(rendererErr, err, secretErr)
}
