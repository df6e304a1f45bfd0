package notifyd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/holds"
	deliverytables "mailproof/system/delivery/migrations"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/dispatch/worker"
	"mailproof/system/intake/bridge"
	"mailproof/system/intake/campaign"
	"mailproof/system/intake/request"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/ops/admin"
	"mailproof/system/ops/readiness"
	"mailproof/system/outbox"
	"mailproof/system/outcome/bounce"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/outcome/unsubscribe"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/migrate"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/pgsession"
	"mailproof/system/platform/retry"
	"mailproof/system/render"
	"mailproof/system/watch/outage"
	"mailproof/system/wiring"
	"mailproof/system/wiring/migrations"
)

// Pool returns a pool with a limit on the time of each statement. It does not
// connect yet.
func Pool(ctx context.Context, cfg config.Config) (*pgxpool.Pool, error) {
	return poolOf(ctx, cfg, "", cfg.Pool)
}

// poolOf returns a pool of at most `most` connections. suffix is added to its
// application_name.
func poolOf(ctx context.Context, cfg config.Config, suffix string, most int32) (*pgxpool.Pool, error) {
	return watchedPool(ctx, cfg, suffix, most, func() {})
}

// watchedPool is poolOf with the onError of [pgsession.WatchedPool].
func watchedPool(ctx context.Context, cfg config.Config, suffix string, most int32, onError func()) (*pgxpool.Pool, error) {
	return wiring.NewPool(ctx, wiring.Notifyd, cfg.DatabaseURL, "notifyd-"+cfg.Instance+suffix, most, cfg.StatementTimeout, onError)
}

// Migrate brings the database to the newest version; it waits for the database.
func Migrate(ctx context.Context, cfg config.Config, log *slog.Logger) error {
	// Migrations take locks and may be long: no statement timeout for them.
	cfg.StatementTimeout = 0
	ctx = migrate.WithLog(ctx, log)
	pool, err := Pool(ctx, cfg)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := waitForDatabase(ctx, pool, retrier(log, metrics.New(), 5*time.Second)); err != nil {
		return err
	}
	if err := wiring.PrepareSchema(ctx, pool, wiring.Notifyd, tables()...); err != nil {
		return err
	}
	for _, t := range []migrate.Schema{deliverytables.Schema(), outbox.Schema(), parked.Schema()} {
		if err := migrate.Up(ctx, pool, t); err != nil {
			return err
		}
	}
	if err := holds.Adopt(ctx, pool); err != nil {
		return err
	}
	return migrations.Up(ctx, pool)
}

// tables are those of notifyd.
func tables() []migrate.Schema {
	return []migrate.Schema{deliverytables.Schema(), outbox.Schema(), parked.Schema(), migrations.Schema()}
}

func retrier(log *slog.Logger, m *metrics.Set, timeout time.Duration) retry.Retrier {
	return retry.Retrier{Backoff: retry.Default(), Timeout: timeout, Log: log, Count: m}
}

func waitForDatabase(ctx context.Context, pool *pgxpool.Pool, r retry.Retrier) error {
	return r.Do(ctx, "connect to Postgres", wiring.NeedsOperator, pool.Ping)
}

// errNoSchema is retried, because a migration may be running.
var errNoSchema = errors.New("the tables are not there, run: notifyd migrate")

func waitForSchema(ctx context.Context, pool *pgxpool.Pool, r retry.Retrier) error {
	return r.Do(ctx, "wait for the tables", nil, func(ctx context.Context) error {
		ok, err := migrate.IsCurrent(ctx, pool, tables()...)
		if err == nil && !ok {
			err = errNoSchema
		}
		return err
	})
}

// service is one running notifyd.
type service struct {
	cfg     config.Config
	log     *slog.Logger
	metrics *metrics.Set
	pool    *pgxpool.Pool
	store   *delivery.Store
	// The marketing lane has connections of its own: a campaign of 50,000 emails must
	// not make a ticket wait for the database or for a confirm (docs/adr/0007-separate-lanes.md).
	marketingPool  *pgxpool.Pool
	marketingStore *delivery.Store
	bridgePool     *pgxpool.Pool

	retry              retry.Retrier
	messages           wakeup.Publisher
	marketingMessages  wakeup.Publisher
	alerts             *alerts.Raiser
	marketingAlerts    *alerts.Raiser
	dead               dlq.Publisher
	depth              *sweeper.BrokerDepth
	relay              *outbox.Relay // nil: no mail events are published
	sampler            *sampler
	publisher          *amqp.Publisher
	marketingPublisher *amqp.Publisher
	bridgeConsumer     *kafka.Consumer
	progress           *kafka.Progress
	requests           *request.Service
	wakes              wakes
	lanes              []*lane
	supervisor         *lanes.Supervisor
	alarm              *lanes.Alarm
	precedence         worker.Precedence
	budget             *budget.Budget
	account            *worker.Account
	accounts           *accounts.Accounts
	outages            *outage.Watch
	database           *readiness.Database
	readiness          *readiness.Watch
	sending            atomic.Bool // the lanes have been started
	started            atomic.Bool // see startHealth
	smsOrigins         []smsOrigin
	memory             *worker.MemoryLimit
	templates          *render.Templates
	renderer           *render.Renderer // nil in a command, which has no lanes
	links              *unsubscribe.Links
	bounces            *bounce.Service
}

// lane is the workers of one email type.
type lane struct {
	mailType  contract.MailType
	consumers []*amqp.Consumer
	providers []worker.Provider
	worker    *worker.Worker
}

// Run runs the service until ctx ends, then drains.
func Run(ctx context.Context, cfg config.Config, log *slog.Logger) error {
	s, err := build(ctx, cfg, log)
	if err != nil {
		return err
	}
	defer s.close()
	defer s.depth.Close()
	defer s.sampler.close()
	s.renderer, err = newRenderer(cfg, s.templates, s.links, log)
	if err != nil {
		return err
	}
	if err := s.addLanes(); err != nil {
		return err
	}
	webhooks, webhookAddr, err := s.webhooks(ctx)
	if err != nil {
		return err
	}
	s.progress = s.newProgress()
	s.readiness = s.shared().NewReadinessWatch(s.checks())
	page, closePage, err := s.supportPage(ctx)
	if err != nil {
		return err
	}
	defer closePage()
	side, err := admin.Listen(ctx, admin.Config{
		HTTP: httpserver.Config{
			Addr: cfg.HTTPAddr, Token: cfg.HTTPToken, Auth: cfg.HTTPAuth, SendTokens: cfg.SendTokens, TokenName: config.Prefix + "HTTP_TOKEN", OnPanic: s.shared().Failed, Log: log,
		},
		Requests: s.requests, Page: page,
		Registry: s.metrics.Registry, Checks: s.adminChecks(), Operator: s.operator(), Campaigns: s.campaigns(), Log: log, CheckTimeout: 3 * time.Second,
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
	wiring.Start(outerCtx, outer, s.shared().Reporters()...)
	wiring.Start(outerCtx, outer,
		wiring.Fallible("HTTP", side.Run),
		wiring.Fallible("webhooks", webhooks),
		wiring.Fallible("publisher", s.publisher.Run),
		wiring.Fallible("marketing publisher", s.marketingPublisher.Run),
		wiring.Fallible("progress", s.progress.Run),
		wiring.Sampler("gauges of the pipeline", s.sampler.round),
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
func (s *service) runPipeline(ctx context.Context) error {
	if err := waitForDatabase(ctx, s.pool, s.retry); err != nil {
		return stopped(ctx, err)
	}
	if err := waitForSchema(ctx, s.pool, s.retry); err != nil {
		return stopped(ctx, err)
	}
	checkSettings := func(ctx context.Context) error { return pgsession.WarnOfMissing(ctx, s.pool, s.log) }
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
	s.sending.Store(true)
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

func (l *lane) run(ctx context.Context, drain time.Duration) error {
	context.AfterFunc(ctx, l.worker.Stop) // never unregistered, because this function may return before it has begun
	consuming, running := errgroup.WithContext(ctx)
	for _, c := range l.consumers {
		consuming.Go(func() error { return c.Run(running, drain) })
	}
	err := consuming.Wait()
	for _, p := range l.providers {
		if closeErr := p.Sender.Close(); err == nil && closeErr != nil && ctx.Err() == nil {
			err = closeErr
		}
	}
	return err
}

func (l *lane) connected() bool {
	return !slices.ContainsFunc(l.consumers, func(c *amqp.Consumer) bool { return !c.Connected() })
}

// announce logs "ready" once all consumers are connected, and no lane waits for the backlog of events.
func (s *service) announce(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-s.bridgeConsumer.Ready():
	}
	for !s.lanesUp() || !s.supervisor.Active() {
		if retry.Sleep(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
	s.log.Info("ready", "sweeper", s.cfg.Sweeper)
}

func (s *service) lanesUp() bool {
	for _, l := range s.lanes {
		if !l.connected() {
			return false
		}
	}
	return true
}

// build makes what the service and the commands have in common: everything but the lanes.
func build(ctx context.Context, cfg config.Config, log *slog.Logger) (*service, error) {
	links := &unsubscribe.Links{Keys: cfg.UnsubscribeKeys(), Unsigned: cfg.UnsubscribeUnsigned}
	templates, err := cfg.LoadTemplates()
	if err != nil {
		return nil, err
	}
	database := &readiness.Database{}
	pool, err := watchedPool(ctx, cfg, "", cfg.Pool, database.NoteRefusal)
	if err != nil {
		return nil, err
	}
	marketing, err := watchedPool(ctx, cfg, " marketing", cfg.MarketingPool, database.NoteRefusal)
	if err != nil {
		pool.Close()
		return nil, err
	}
	bridgePool, err := watchedPool(ctx, cfg, " bridge", bridgePoolSize, database.NoteRefusal)
	if err != nil {
		pool.Close()
		marketing.Close()
		return nil, err
	}
	s := &service{
		cfg: cfg, log: log, metrics: metrics.New(), pool: pool, store: delivery.New(pool, cfg.Delivery()),
		marketingPool: marketing, marketingStore: delivery.New(marketing, cfg.Delivery()), bridgePool: bridgePool, templates: templates,
	}
	s.database = database
	s.links, links.DB = links, pool
	// Most reports are about campaigns, so none of them gets a connection of the tickets.
	s.bounces = &bounce.Service{Settings: cfg.Bounces(), DB: marketing, Store: s.marketingStore, Count: s.metrics, Log: log, Timeout: cfg.StatementTimeout, Retention: cfg.Retention}
	s.retry = retrier(log, s.metrics, cfg.StatementTimeout)
	s.shared().StartMetrics()
	s.metrics.StartWebhooks(s.laneNames(), append(resendhook.Results(), bounce.Unreadable), resendhook.Events())
	s.metrics.StartUnsubscribes(unsubscribe.Results()...)
	s.metrics.Registry.MustRegister(observe.Pool("notifyd_", "marketing", marketing.Stat))
	s.alarm = lanes.NewAlarm(func(ctx context.Context) error { return s.publisher.ProbeAlarm(ctx) }, s.awaitBacklog)
	s.publisher = amqp.NewPublisher(s.withAlarm(s.amqp("publisher", "")))
	s.marketingPublisher = amqp.NewPublisher(s.amqp("marketing publisher", ""))
	s.messages = wakeup.Publisher{Broker: s.publisher, Backoff: retry.Default(), Log: log, Count: s.metrics}
	s.marketingMessages = s.messages
	s.marketingMessages.Broker = s.marketingPublisher
	s.outages = &outage.Watch{DB: pool, SharedWithMarketing: cfg.MarketingSMTPAddr == "", Log: log}
	s.alerts = alerts.New(s.outages.Filter(s.store), log, s.metrics, cfg.AlertWebhook)
	s.marketingAlerts = alerts.New(s.outages.Filter(s.marketingStore), log, s.metrics, cfg.AlertWebhook)
	s.bounces.Relays = s.relays(contract.Marketing)
	s.dead = dlq.Publisher{Store: s.store, Messages: s.messages, Alerts: s.alerts, Retry: s.retry, Count: s.metrics}
	s.depth = &sweeper.BrokerDepth{URLs: cfg.AMQPURLs, Name: "notifyd-" + cfg.Instance + " queue lengths"}
	// The budget uses the tickets' pool, so that a campaign cannot make a ticket wait for its place.
	s.budget = s.shared().NewBudget(cfg.ProviderDailyQuota, cfg.ProviderDailyReserve)
	s.account = worker.NewAccount(s.budget)
	s.accounts = s.shared().NewAccounts(cfg.MarketingLogin())
	s.smsOrigins = s.newSMSOrigins()
	s.memory = worker.NewMemoryLimit(cfg.AttachmentMemory, delivery.Sizes{Pool: pool})
	s.sampler = newSampler(s)
	s.wakes = newWakes(s.laneTypes())
	requests := s.configureRequests()
	s.requests = newRequests(requests, pool, s.store)
	s.bridgeConsumer = s.newBridge(requests)
	s.supervisor = &lanes.Supervisor{
		Lanes: map[contract.MailType]lanes.Lane{}, Probe: s.probeForLanes, BridgeHealth: s.bridgeConsumer.Health,
		AwaitBacklog: s.awaitBacklog, Retry: s.retry, Log: log,
	}
	if cfg.PublishesMailEvents() {
		if s.relay, err = s.newRelay(); err != nil {
			s.close()
			return nil, err
		}
		prometheus.WrapRegistererWithPrefix("notifyd_", s.metrics.Registry).MustRegister(outbox.NewCollector(pool, s.relay))
	}
	return s, nil
}

// shared is the service as the parts that monolithd also has see it.
func (s *service) shared() wiring.Process {
	return wiring.Process{
		Settings: s.cfg.Settings, Delivery: s.cfg.Delivery(), Pool: s.pool, Store: s.store, Messages: s.messages,
		Budget: s.budget, Alerts: s.alerts, Metrics: s.metrics, Log: s.log,
	}
}

func (s *service) close() {
	s.pool.Close()
	s.marketingPool.Close()
	s.bridgePool.Close()
}

// amqp configures a session that declares one lane, or all for "".
func (s *service) amqp(duty string, only contract.MailType) amqp.Config {
	topology := amqp.Topology{
		TicketDelays: s.cfg.RetryDelays, MarketingDelays: s.cfg.RetryDelays, DeliveryLimit: s.cfg.DeliveryLimit, Others: s.requestLanes(), Only: only,
	}
	s.metrics.StartLink(duty, string(amqp.StateWaiting), string(amqp.StateConnected), string(amqp.StateLost),
		string(amqp.StateBlocked), string(amqp.StateUnblocked))
	return amqp.Config{
		URLs: s.cfg.AMQPURLs, Name: "notifyd-" + s.cfg.Instance + " " + duty,
		ConfirmTimeout: s.cfg.ConfirmTimeout, Setup: topology.Declare, Log: s.log,
		OnState:    func(st amqp.State, _ error) { s.metrics.AMQP(duty, string(st)) },
		OnConflict: s.queueConflict,
		ProbeQueue: amqp.ProbeQueue, OnConfirm: s.metrics.Confirms(duty, strings.HasSuffix(duty, "publisher")),
	}
}

// canWrite asks whether Postgres does what the bridge and the workers need.
func (s *service) canWrite(pool *pgxpool.Pool, store *delivery.Store) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
		defer cancel()
		return bridge.Works(ctx, pool, store)
	}
}

func (s *service) addLanes() error {
	tickets := laneSpec{
		Size:  lanes.SizeOf(s.cfg, contract.TicketConfirmation),
		store: s.store, works: s.canWrite(s.pool, s.store), messages: s.messages, dead: s.dead, alerts: s.alerts,
		attachments:   s.store.Attachments, // an earlier release wakes the tickets' workers for any row
		endUnsendable: s.store.EndUnsendable,
	}
	// Only tickets share statements: a request's attachments would delay the others of its batch.
	sharing := tickets
	sharing.store = delivery.NewLowLatencyStore(s.store, s.cfg.StatementTimeout)
	if err := s.addLane(sharing); err != nil {
		return err
	}
	if err := s.addRequestLanes(tickets); err != nil {
		return err
	}
	if s.cfg.MarketingConsumers == 0 {
		return nil
	}
	// The lane has its own connections, see docs/adr/0007-separate-lanes.md.
	marketing := laneSpec{
		Size: lanes.SizeOf(s.cfg, contract.Marketing), messages: s.marketingMessages, dead: s.dead, alerts: s.marketingAlerts,
	}
	// Resend refuses a key that comes again with other bytes.
	marketing.storeLate = s.cfg.MarketingPolicy == delivery.AtMostOnce && s.cfg.Transport != "resend"
	marketing.works = s.canWrite(s.marketingPool, s.marketingStore)
	marketing.store = delivery.NewBatchingStore(s.marketingStore, s.cfg.StatementTimeout, marketing.Workers())
	marketing.endUnsendable = s.marketingStore.EndUnsendable
	marketing.dead.Messages, marketing.dead.Store, marketing.dead.Alerts = s.marketingMessages, s.marketingStore, s.marketingAlerts
	if s.cfg.MarketingRate > 0 {
		marketing.limit = worker.NewBucket(s.cfg.MarketingRate, marketing.Workers())
	}
	return s.addLane(marketing)
}

type laneSpec struct {
	lanes.Size
	storeLate   bool
	store       worker.Store
	works       func(context.Context) error
	messages    wakeup.Publisher
	dead        dlq.Publisher
	alerts      *alerts.Raiser
	limit       worker.Limiter // nil: none
	attachments func(context.Context, delivery.Row) ([]contract.Attachment, error)

	endUnsendable func(context.Context, []uuid.UUID) ([]delivery.Row, error)
}

func (s *service) addLane(l laneSpec) error {
	t, slow := l.Type, l.SlowSends(s.cfg.SlowSends)
	// A pool of its own for each lane: marketing cannot take the tickets'
	// connections (M6-17, TRAP-M6-6).
	providers, err := s.providersOf(t, l.Workers()+slow)
	if err != nil {
		return fmt.Errorf("sender of lane %s: %w", t.Lane(), err)
	}
	w := worker.New(worker.Config{
		Type: t, RetryDelays: s.cfg.RetryDelays, SlowSends: slow, From: s.cfg.EnvelopeSender(s.renderer.From()),
		Store: l.store, Works: l.works, Render: s.shared().Render(s.renderer, s.requests, s.bounces), Messages: l.messages, Dead: l.dead, Alerts: l.alerts,
		Providers: providers, Router: s.accounts.Router, FailOver: s.store.FailOver, EndUnsendable: l.endUnsendable,
		Retry: s.retry, Limit: l.limit, KeyLifetime: s.shared().KeyLifetimeOf(t), Metrics: s.metrics, Log: s.log.With("lane", t.Lane()),
		Pause: accounts.Pause, Attachments: l.attachments, StoreLate: l.storeLate, Precedence: &s.precedence,
		AddressRejected: s.relays(t).Rejected, MarkDelayed: s.markDelayed(t),
	})
	w.SetLimits(s.memory, s.smsCaps())
	retryQueues := make([]string, len(s.cfg.RetryDelays))
	for i, d := range s.cfg.RetryDelays {
		retryQueues[i] = contract.RetryQueue(t, d)
	}
	s.metrics.Start(t.Lane(), retryQueues)
	consumers := l.Connect(w, func(duty string) amqp.Config { return s.amqp(duty, t) }, s.marketingStore.ByIDs)
	s.supervisor.Lanes[t] = lanes.Standby(s.accounts.Standby, w, consumers)
	s.lanes = append(s.lanes, &lane{mailType: t, providers: providers, worker: w, consumers: consumers})
	return nil
}

// sweeperStore implements the sweeper's Store.
type sweeperStore struct{ sweeper.Postgres }

func (s *service) sweeperConfig() sweeper.Config {
	swept := []sweeper.Lane{
		{Type: contract.TicketConfirmation, Prefetch: s.cfg.TicketPrefetch},
		{Type: contract.Marketing, Prefetch: s.cfg.MarketingPrefetch, ChunkPrefetch: worker.ChunkPrefetch(s.cfg.MarketingConsumers * s.cfg.MarketingParallel)},
	}
	for _, t := range s.requestLanes() {
		swept = append(swept, sweeper.Lane{Type: t, Prefetch: s.cfg.TicketPrefetch})
	}
	return sweeper.Config{
		Store: sweeperStore{sweeper.Postgres{Store: s.store, Pool: s.pool, Raiser: s.alerts}}, Messages: s.messages, Dead: s.dead, Alerts: s.alerts, Depth: s.depth, Metrics: s.metrics, Log: s.log,
		Grace: s.cfg.SweeperGrace, Batch: s.cfg.SweeperBatch, Rate: s.cfg.SweeperRate,
		Retention: s.cfg.Retention, Lanes: swept, Timeout: s.cfg.StatementTimeout,
		// Two confirm timeouts leave time to repeat a publish once.
		PublishTimeout: 2 * s.cfg.ConfirmTimeout,
	}
}

// newRelay publishes the mail events as the booking service publishes its own. They
// are not urgent, so polling is enough, and batches can be large.
func (s *service) newRelay() (*outbox.Relay, error) {
	finder := &wiring.SchemaFinder{Program: wiring.Notifyd}
	return outbox.NewRelay(outbox.Config{
		DatabaseURL: s.cfg.DatabaseURL, Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), Instance: "notifyd-" + s.cfg.Instance, Log: s.log,
		BatchInterval: 500 * time.Millisecond, AfterConnect: finder.Enter,
		OnDead: func(ctx context.Context, d outbox.Dead) error {
			return s.alerts.Raise(ctx, alerts.Alert{
				Kind: alerts.EventDead, Subject: d.Key, Occurrence: d.EventID.String(), EventID: d.EventID.String(), Detail: d.Err,
			})
		},
	})
}

func (s *service) operator() dlq.Operator {
	return dlq.Operator{Syncer: s.syncer(), Store: s.store, DB: s.pool, Attempts: s.cfg.MaxAttempts}
}

// campaigns accepts emails whether or not this process has marketing workers.
func (s *service) campaigns() *campaign.Service {
	return campaign.New(campaign.Config{
		Store: s.marketingStore, Reports: resendhook.Reports{DB: s.marketingPool}, Messages: s.marketingMessages, Retry: s.retry, Metrics: s.metrics, Log: s.log, IsDataError: delivery.IsDataError,
		Templates: s.templates, Suppressions: s.marketingStore,
		UnsubscribeURL: s.cfg.UnsubscribeURL, Refusal: unsubscribe.CheckURLIsSet(s.cfg.UnsubscribeURL),
		// Two confirm timeouts leave time to repeat a publish once.
		Step: 2 * s.cfg.ConfirmTimeout,
	})
}

func (s *service) syncer() dlq.Syncer {
	return dlq.Syncer{
		Queue: dlq.BrokerQueue{URLs: s.cfg.AMQPURLs, Name: "notifyd-" + s.cfg.Instance + " dead letters"},
		Rows:  s.store, Discards: dlq.Audit{DB: s.pool}, Messages: s.messages, Count: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout,
	}
}

// Operate runs do for a command that manages dead emails. Only a publisher runs
// beside it.
func Operate(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, dlq.Operator) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		return s.publishing(ctx, s.publisher, func(ctx context.Context) error { return do(ctx, s.operator()) })
	})
}

// Campaigns runs do for a command that manages campaigns, in the same way.
func Campaigns(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, *campaign.Service) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		return s.publishing(ctx, s.marketingPublisher, func(ctx context.Context) error { return do(ctx, s.campaigns()) })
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

// publishing runs do beside a publisher.
func (s *service) publishing(ctx context.Context, p *amqp.Publisher, do func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- p.RunBriefly(ctx) }()
	err := do(ctx)
	stop()
	return errors.Join(err, <-done)
}
