package notifyd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"mailproof/system/contract"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/render"
)

// providers are the accounts that the lanes send with.
type providers struct {
	cfg     config.Config
	primary *worker.Account
	further *accounts.Accounts // the backup, and marketing's own
	sms     *smsAccounts
}

// of makes the senders of a lane, the preferred one first.
func (p providers) of(t contract.MailType, connections int) ([]worker.Provider, error) {
	names := connectionNames(p.cfg, t.Lane(), connections)
	if t.Channel() == contract.SMS {
		return p.sms.providers(t, names)
	}
	if t == contract.Marketing && p.further.Has(failover.Marketing) {
		return p.further.Add(nil, failover.Marketing, names)
	}
	sender, err := p.cfg.Sender(names)
	primary := []worker.Provider{{Sender: sender, Account: p.primary}}
	if err != nil || t == contract.Marketing {
		return primary, err
	}
	return p.further.Add(primary, failover.Backup, names)
}

// connectionNames gives each attempt in progress a name of its own, so that the mail server's
// log says who held a session.
func connectionNames(cfg config.Config, lane string, connections int) []string {
	names := make([]string, connections)
	for i := range names {
		names[i] = fmt.Sprintf("notifyd-%s.%s-%d", cfg.Instance, lane, i+1)
	}
	return names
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
