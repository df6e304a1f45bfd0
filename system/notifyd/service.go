package notifyd

import (
	"context"
	"log/slog"

	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/ops/readiness"
	"mailproof/system/outcome/bounce"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/outcome/unsubscribe"
	"mailproof/system/platform/observe"
	"mailproof/system/render"
	"mailproof/system/watch/outage"
	"mailproof/system/wiring"
)

// service is what a running notifyd and its commands have in common: everything but the consumers and the lanes.
type service struct {
	process
	tickets, marketing *connections
	shared             wiring.Process // the tickets' connections, with the budget of the primary provider
	database           *readiness.Database
	outages            *outage.Watch
	alarm              *lanes.Alarm
	templates          *render.Templates
	links              *unsubscribe.Links
	bounces            *bounce.Service
	sms                *smsAccounts
	intake             *intake
}

func build(ctx context.Context, cfg config.Config, log *slog.Logger) (*service, error) {
	templates, err := cfg.LoadTemplates()
	if err != nil {
		return nil, err
	}
	s := &service{process: newProcess(cfg, log), database: &readiness.Database{}, templates: templates}
	pool, err := watchedPool(ctx, cfg, "", cfg.Pool, s.database.NoteRefusal)
	if err != nil {
		return nil, err
	}
	marketingPool, err := watchedPool(ctx, cfg, " marketing", cfg.MarketingPool, s.database.NoteRefusal)
	if err != nil {
		pool.Close()
		return nil, err
	}
	bridgePool, err := watchedPool(ctx, cfg, " bridge", bridgePoolSize, s.database.NoteRefusal)
	if err != nil {
		pool.Close()
		marketingPool.Close()
		return nil, err
	}
	s.outages = &outage.Watch{DB: pool, SharedWithMarketing: cfg.MarketingSMTPAddr == "", Log: log}
	s.tickets = newConnections(s.process, pool, s.outages)
	s.marketing = newConnections(s.process, marketingPool, s.outages)
	s.startMetrics()

	s.alarm = lanes.NewAlarm(func(ctx context.Context) error { return s.tickets.publisher.ProbeAlarm(ctx) }, s.awaitBacklog)
	s.tickets.publishWith(withAlarm(s.tickets.amqp("publisher", ""), s.alarm))
	s.marketing.publishWith(s.tickets.amqp("marketing publisher", ""))

	// The budget uses the tickets' pool, so that a campaign cannot make a ticket wait for its place.
	s.shared = s.tickets.shared()
	s.shared.Budget = s.shared.NewBudget(cfg.ProviderDailyQuota, cfg.ProviderDailyReserve)
	s.links = &unsubscribe.Links{DB: pool, Keys: cfg.UnsubscribeKeys(), Unsigned: cfg.UnsubscribeUnsigned}
	// Most reports are about campaigns, so none of them gets a connection of the tickets.
	s.bounces = &bounce.Service{
		Settings: cfg.Bounces(), DB: marketingPool, Store: s.marketing.store, Relays: s.marketing.relays(),
		Count: s.metrics, Log: log, Timeout: cfg.StatementTimeout, Retention: cfg.Retention,
	}
	s.sms = newSMSAccounts(cfg, s.shared)
	s.intake = newIntake(s.tickets, bridgePool, templates)
	return s, nil
}

func (s *service) startMetrics() {
	s.tickets.shared().StartMetrics()
	s.metrics.StartWebhooks(lanes.Names(s.cfg), append(resendhook.Results(), bounce.Unreadable), resendhook.Events())
	s.metrics.StartUnsubscribes(unsubscribe.Results()...)
	s.metrics.Registry.MustRegister(observe.Pool("notifyd_", "marketing", s.marketing.pool.Stat))
}

func (s *service) close() {
	s.tickets.pool.Close()
	s.marketing.pool.Close()
	s.intake.bridgePool.Close()
}
