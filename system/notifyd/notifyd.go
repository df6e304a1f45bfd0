package notifyd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/ops/admin"
	"mailproof/system/ops/readiness"
	"mailproof/system/outbox"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/pgsession"
	"mailproof/system/platform/retry"
	"mailproof/system/wiring"
)

// server is a running notifyd: a service with its consumers, its lanes and its background work.
type server struct {
	*service
	accounts   *accounts.Accounts
	consumer   *kafka.Consumer // the bridge
	lanes      laneSet
	supervisor *lanes.Supervisor
	relay      *outbox.Relay // nil: no mail events are published
	public     public
	health     *health
	readiness  *readiness.Watch
}

func newServer(base *service) (*server, error) {
	s := &server{service: base, accounts: base.shared.NewAccounts(base.cfg.MarketingLogin())}
	renderer, err := newRenderer(s.cfg, s.templates, s.links, s.log)
	if err != nil {
		return nil, err
	}
	precedence := &worker.Precedence{}
	s.consumer = s.intake.newConsumer(precedence, s.alarm)
	s.lanes, err = laneBuilder{
		process: s.process, tickets: s.tickets, marketing: s.marketing, precedence: precedence,
		providers: providers{cfg: s.cfg, primary: worker.NewAccount(s.shared.Budget), further: s.accounts, sms: s.sms},
		from:      renderer.From(), render: s.shared.Render(renderer, s.intake.requests, s.bounces),
		memory: worker.NewMemoryLimit(s.cfg.AttachmentMemory, delivery.Sizes{Pool: s.tickets.pool}),
	}.buildAll()
	if err != nil {
		return nil, err
	}
	s.supervisor = newSupervisor(s.tickets, s.consumer, s.lanes, s.accounts)
	if s.cfg.PublishesMailEvents() {
		s.relay, err = newRelay(s.tickets)
		if err != nil {
			return nil, err
		}
		prometheus.WrapRegistererWithPrefix("notifyd_", s.metrics.Registry).MustRegister(outbox.NewCollector(s.tickets.pool, s.relay))
	}
	s.public = public{
		process: s.process, tickets: s.tickets, marketing: s.marketing, bounces: s.bounces, links: s.links, sms: s.sms, budget: s.shared.Budget,
	}
	s.health = &health{
		cfg: s.cfg, tickets: s.tickets, marketing: s.marketing, database: s.database,
		bridgeConsumer: s.consumer, progress: newProgress(s.cfg), lanes: s.lanes,
	}
	s.readiness = s.shared.NewReadinessWatch(s.health.checks())
	return s, nil
}

// Run runs the service until ctx ends, then drains.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger) error {
	base, err := build(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer base.close()
	s, err := newServer(base)
	if err != nil {
		return err
	}
	sampler := newSampler(s.tickets)
	defer sampler.close()
	webhooks, webhookAddr, err := s.public.listen(ctx)
	if err != nil {
		return err
	}
	page, closePage, err := s.supportPage(ctx)
	if err != nil {
		return err
	}
	defer closePage()
	side, err := admin.Listen(ctx, admin.Config{
		HTTP: httpserver.Config{
			Addr: cfg.HTTPAddr, Token: cfg.HTTPToken, Auth: cfg.HTTPAuth, SendTokens: cfg.SendTokens, TokenName: config.Prefix + "HTTP_TOKEN", OnPanic: s.shared.Failed, Log: log,
		},
		Requests: s.intake.requests, Page: page,
		Registry: s.metrics.Registry, Checks: s.health.adminChecks(), Operator: operator(s.tickets), Campaigns: newCampaigns(s.marketing, s.templates), Log: log, CheckTimeout: 3 * time.Second,
	})
	if err != nil {
		return fmt.Errorf(config.Prefix+"HTTP_ADDR: %w", err)
	}
	log.Info("listening", "addr", side.Addr(), "webhook_addr", webhookAddr)

	// The publishers and the HTTP server outlive the consumers: a running attempt
	// may need a retry published, and an operator watches the drain.
	last, stopLast := context.WithCancel(context.WithoutCancel(ctx))
	defer stopLast()
	outer, outerCtx := errgroup.WithContext(last)
	wiring.Start(outerCtx, outer, s.shared.Reporters()...)
	wiring.Start(outerCtx, outer,
		wiring.Fallible("HTTP", side.Run),
		wiring.Fallible("webhooks", webhooks),
		wiring.Fallible("publisher", s.tickets.publisher.Run),
		wiring.Fallible("marketing publisher", s.marketing.publisher.Run),
		wiring.Fallible("progress", s.health.progress.Run),
		wiring.Sampler("gauges of the pipeline", sampler.round),
	)

	inner, stopInner := context.WithCancel(ctx)
	defer stopInner()
	context.AfterFunc(outerCtx, stopInner) // one that fails ends all
	context.AfterFunc(ctx, func() { log.Info("draining", "at_most", cfg.DrainTimeout.String()) })
	wiring.Start(inner, outer, wiring.Loop("readiness", s.readiness.Run)) // also while the pipeline waits for Postgres
	err = s.runPipeline(inner)
	stopLast()
	if lastErr := outer.Wait(); err == nil {
		err = lastErr
	}
	log.Info("stopped")
	return err
}

// runPipeline runs everything from Kafka to the mail server until ctx ends and the
// workers are drained.
func (s *server) runPipeline(ctx context.Context) error {
	if err := waitForDatabase(ctx, s.tickets.pool, s.retry); err != nil {
		return stopped(ctx, err)
	}
	if err := waitForSchema(ctx, s.tickets.pool, s.retry); err != nil {
		return stopped(ctx, err)
	}
	checkSettings := func(ctx context.Context) error { return pgsession.WarnOfMissing(ctx, s.tickets.pool, s.log) }
	if err := s.retry.Do(ctx, "check the settings of Postgres", nil, checkSettings); err != nil {
		return stopped(ctx, err)
	}
	if err := s.retry.Do(ctx, "read the key for links to unsubscribe", nil, s.links.Load); err != nil {
		return stopped(ctx, err)
	}
	if err := s.retry.Do(ctx, "read the key for bounces", nil, s.bounces.Load); err != nil {
		return stopped(ctx, err)
	}
	if err := s.retry.Do(ctx, "read the choice of provider", nil, s.accounts.Router.Load); err != nil {
		return stopped(ctx, err)
	}
	g, ctx := errgroup.WithContext(ctx)
	s.supervisor.Suspend(ctx)
	s.health.sending.Store(true)
	wiring.Start(ctx, g, s.tasks()...)
	return stopped(ctx, g.Wait())
}

// stopped drops the error of a requested end.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// announce logs "ready" once all consumers are connected, and no lane waits for the backlog of events.
func (s *server) announce(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-s.consumer.Ready():
	}
	for !s.lanes.connected() || !s.supervisor.Active() {
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
	s.log.Info("ready", "sweeper", s.cfg.Sweeper)
}
