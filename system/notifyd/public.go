package notifyd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"mailproof/system/dispatch/budget"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/admin"
	"mailproof/system/outcome/bounce"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/outcome/unsubscribe"
	"mailproof/system/platform/httpserver"
	"mailproof/system/provider"
	"mailproof/system/render"
)

// public is the only address that the internet must reach: for the providers' webhooks, bounce emails, and the links
// to unsubscribe.
type public struct {
	process
	tickets, marketing *connections
	bounces            *bounce.Service
	links              *unsubscribe.Links
	sms                *smsAccounts
	budget             *budget.Budget
}

// listen opens the address. run serves it.
func (s public) listen(ctx context.Context) (run func(context.Context) error, addr string, err error) {
	resend, err := s.resendWebhooks()
	if err != nil {
		return nil, "", err
	}
	l, err := httpserver.Listen(ctx, httpserver.Config{
		Addr: s.cfg.WebhookAddr, Refuse: admin.Refuse, OnPanic: s.tickets.shared().Failed, Log: s.log,
		AtOnce: 4, // the lanes need the other database connections; the provider repeats a refused webhook
	})
	if err != nil {
		return nil, "", fmt.Errorf(config.Prefix+"WEBHOOK_ADDR: %w", err)
	}
	mux := http.NewServeMux()
	s.bounces.Routes(mux, l)
	if s.cfg.TwilioCallbackURL != "" {
		mux.Handle("POST /webhooks/twilio", l.Public(s.sms.callbacks()))
	}
	if resend != nil {
		mux.Handle("POST /webhooks/resend", l.Public(resend))
	}
	return func(ctx context.Context) error { return l.Run(ctx, s.withUnsubscribe(l, mux), 2*time.Second) }, l.Addr(), nil
}

// resendWebhooks is nil without a secret.
func (s public) resendWebhooks() (http.Handler, error) {
	if s.cfg.ResendWebhookSecret == "" {
		return nil, nil
	}
	h, err := resendhook.New(resendhook.Config{
		Secret: s.cfg.ResendWebhookSecret, Store: s.marketing.store.Outcomes(), Reports: resendhook.Reports{DB: s.marketing.pool}, Tag: provider.ResendTagKey, KeyOf: provider.ResendTagged,
		Suppressions: resendhook.Suppressions{DB: s.marketing.pool, Store: s.marketing.store}, Count: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout, Retention: s.cfg.Retention,
		AccountFailed: accountFailures{s.marketing, s.budget}.record,
	})
	if err != nil {
		return nil, errors.New(config.Prefix + "RESEND_WEBHOOK_SECRET: " + err.Error())
	}
	return h, nil
}

// withUnsubscribe compares the paths itself, because that of the setting need not be a valid pattern.
func (s public) withUnsubscribe(l *httpserver.Server, others http.Handler) http.Handler {
	name, from, _ := render.ParseFrom(s.cfg.MailFrom) // config.Load has checked it
	_, domain, _ := strings.Cut(from, "@")
	links := unsubscribe.Handler{
		Links: s.links, Store: s.tickets.store, Sender: cmp.Or(name, domain), Timeout: s.cfg.StatementTimeout, Log: s.log, Count: s.metrics.Unsubscribe,
	}.On(l)
	own := "/unsubscribe"
	if u, err := url.Parse(s.cfg.UnsubscribeURL); err == nil && u.Host != "" {
		own = cmp.Or(u.Path, "/")
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A campaign keeps the URL that it was accepted with, whose path this process may not know.
		isStoredLink := r.URL.Query().Has("key") && !strings.HasPrefix(r.URL.Path, "/webhooks/")
		if r.URL.Path == "/unsubscribe" || r.URL.Path == own || isStoredLink {
			links.ServeHTTP(w, r)
		} else {
			others.ServeHTTP(w, r)
		}
	})
}

// warnOfLinks logs, at the start and each day, if unsigned unsubscribe links are accepted for too long.
func (s public) warnOfLinks(ctx context.Context) {
	unsigned := func(ctx context.Context) error {
		return s.retry.Do(ctx, "check unsigned links", nil, func(ctx context.Context) error {
			warning, err := s.links.Overdue(ctx)
			if warning != "" {
				s.log.Warn(warning)
			}
			return err
		})
	}
	_ = unsigned(ctx) // fails only when ctx ends
	s.tickets.shared().Rounds(ctx, "unsigned links", 24*time.Hour, unsigned)
}
