package monolith

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"mailproof/system/outcome/bounce"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/httpserver"
)

// connectionNames gives each attempt in progress a name of its own in the mail server's log.
func (c Config) connectionNames() []string {
	names := make([]string, c.MaxWorkers+c.SlowSends)
	for i := range names {
		names[i] = fmt.Sprintf("monolithd-%s.%d", c.Instance, i+1)
	}
	return names
}

// CheckLogins logs in at both providers, if there is a backup, and prints the results. Only a rejection is an error.
func CheckLogins(ctx context.Context, out io.Writer, cfg Config) error {
	return cfg.CheckLogins(ctx, out)
}

// webhooks listens for bounces and complaints, if an address is set. run serves them.
func (s *Service) webhooks(ctx context.Context) (run func(context.Context) error, addr string, err error) {
	if s.cfg.WebhookAddr == "" {
		return func(context.Context) error { return nil }, "", nil
	}
	server, err := httpserver.Listen(ctx, httpserver.Config{
		Addr: s.cfg.WebhookAddr, OnPanic: s.shared().Failed, Log: s.log,
		AtOnce: 2, // orders and workers need the other database connections
		Refuse: func(w http.ResponseWriter, status int, why string) { http.Error(w, why, status) },
	})
	if err != nil {
		return nil, "", fmt.Errorf(Prefix+"WEBHOOK_ADDR: %w", err)
	}
	mux := http.NewServeMux()
	s.bounces.Routes(mux, server)
	for _, t := range s.cfg.types() {
		s.metrics.StartWebhooks([]string{t.Lane()}, append(resendhook.Results(), bounce.Unreadable), resendhook.Events())
	}
	return func(ctx context.Context) error { return server.Run(ctx, mux, 2*time.Second) }, server.Addr(), nil
}
