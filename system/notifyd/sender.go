package notifyd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"mailproof/system/contract"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/provider"
	"mailproof/system/render"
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
func newSender(cfg config.Config, t contract.MailType, connections int) (provider.EmailSender, error) {
	return cfg.Sender(connectionNames(cfg, t.Lane(), connections))
}

// relays uses the connections of a lane, so that a campaign's bad addresses take none of the tickets'.
func (s *service) relays(t contract.MailType) suppressions.Relays {
	process := s.shared()
	if t == contract.Marketing {
		process.Pool = s.marketingPool
		process.Alerts = s.marketingAlerts
	}
	return process.Relays(s.cfg.MarketingLogin())
}

// providersOf returns those of a lane, the preferred one first.
func (s *service) providersOf(t contract.MailType, connections int) ([]worker.Provider, error) {
	names := connectionNames(s.cfg, t.Lane(), connections)
	if t == contract.Marketing && s.accounts.Has(failover.Marketing) {
		return s.accounts.Add(nil, failover.Marketing, names)
	}
	sender, account, err := s.senderOf(t, connections)
	providers := []worker.Provider{{Sender: sender, Account: account}}
	if err != nil || t == contract.Marketing || t.Channel() == contract.SMS {
		return providers, err
	}
	return s.accounts.Add(providers, failover.Backup, names)
}

// CheckLogins logs in at each SMTP account, if there are several, and prints the results. Only a rejection is an error.
func CheckLogins(ctx context.Context, out io.Writer, cfg config.Config) error {
	return cfg.CheckLogins(ctx, out, cfg.MarketingLogin())
}

func newRenderer(cfg config.Config, templates *render.Templates, links render.LinkSigner, log *slog.Logger) (*render.Renderer, error) {
	return render.NewRenderer(render.RendererConfig{From: cfg.MailFrom, UnsubscribeURL: cfg.UnsubscribeURL, Signer: links, Templates: templates, Log: log})
}

// Check returns what [Run] would refuse in a configuration that [config.Load] accepted: the
// templates, and the settings of the transport. It opens no connection.
func Check(cfg config.Config) error {
	err := cfg.CheckSending()
	if err == nil {
		_, err = newRenderer(cfg, nil, nil, nil)
	}
	var secretErr error
	if cfg.ResendWebhookSecret != "" {
		if _, secretErr = resendhook.New(resendhook.Config{Secret: cfg.ResendWebhookSecret}); secretErr != nil {
			secretErr = fmt.Errorf("%sRESEND_WEBHOOK_SECRET: %w", config.Prefix, secretErr)
		}
	}
	return errors.Join(err, secretErr)
}
