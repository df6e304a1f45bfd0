package notifyd

import (
	"context"
	"log/slog"

	"mailproof/system/dispatch/dlq"
	"mailproof/system/intake/campaign"
	"mailproof/system/notifyd/config"
	"mailproof/system/ops/trace"
	"mailproof/system/wiring"
)

// Operate runs do for a command that manages dead emails. Only a publisher runs
// beside it.
func Operate(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, dlq.Operator) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		return s.tickets.publishing(ctx, func(ctx context.Context) error { return do(ctx, operator(s.tickets)) })
	})
}

// Campaigns runs do for a command that manages campaigns, in the same way.
func Campaigns(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, *campaign.Service) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		return s.marketing.publishing(ctx, func(ctx context.Context) error { return do(ctx, newCampaigns(s.marketing, s.templates)) })
	})
}

func withService(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, *service) error) error {
	s, err := build(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer s.close()
	return do(ctx, s)
}

// Offline answers commands from the database alone.
type Offline struct{ shared wiring.Process }

// Trace shows what happened to the email of a dedupe key, or to those of a booking.
func (o Offline) Trace(ctx context.Context, asked string) (trace.Report, error) {
	return o.shared.Trace(ctx, asked)
}

// AskOffline runs do for a command that only reads the database: it connects to
// nothing else.
func AskOffline(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, Offline) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error { return do(ctx, Offline{s.shared}) })
}
