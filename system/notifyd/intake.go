package notifyd

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/dispatch/worker"
	"mailproof/system/intake/bridge"
	"mailproof/system/intake/campaign"
	"mailproof/system/intake/request"
	"mailproof/system/notifyd/config"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/outcome/unsubscribe"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/observe"
	"mailproof/system/render"
)

// bridgePoolSize allows for broken connections, which keep their place while they are being closed. The bridge
// uses only one.
const bridgePoolSize = 4

// intake turns the events of Kafka, and requests over HTTP, into rows and wake-up messages.
type intake struct {
	process
	tickets    *connections
	bridgePool *pgxpool.Pool
	templates  *render.Templates
	requests   *request.Service // on the tickets' pool
	requested  wakes            // tells the schedules of a new request
}

func newIntake(tickets *connections, bridgePool *pgxpool.Pool, templates *render.Templates) *intake {
	s := &intake{process: tickets.process, tickets: tickets, bridgePool: bridgePool, templates: templates, requested: newWakes(lanes.Types(tickets.cfg))}
	s.requests = s.newRequests(tickets.pool, tickets.store)
	return s
}

func (s *intake) newRequests(pool *pgxpool.Pool, store *delivery.Store) *request.Service {
	cfg := request.Config{
		Pool: pool, Store: store, Templates: s.templates, Alerts: s.tickets.alerts, Metrics: s.metrics, Log: s.log, Timeout: s.cfg.StatementTimeout,
		Wake: s.requested.wake,
	}
	if !s.cfg.SendsSMS() {
		cfg.NoSMS = bridge.NoSMS
	}
	return request.New(cfg)
}

// bridgeOnOwnPool gives the bridge a connection of its own. It runs one statement after the other, and every ticket
// waits for them. In the workers' pool each would queue for a connection, and often have to be prepared there first.
func (s *intake) bridgeOnOwnPool() *bridge.Bridge {
	store := delivery.New(s.bridgePool, s.cfg.Delivery())
	return bridge.New(s.bridgeConfig(s.bridgePool, store, s.newRequests(s.bridgePool, store)))
}

// newConsumer returns the bridge as a member of its group. Each of its steps has precedence over the workers of campaigns.
func (s *intake) newConsumer(precedence *worker.Precedence, alarm *lanes.Alarm) *kafka.Consumer {
	b := s.bridgeOnOwnPool()
	handle := func(ctx context.Context, records []*kgo.Record) error {
		defer precedence.Step()()
		return b.Handle(ctx, records)
	}
	finish := func(ctx context.Context) error {
		defer precedence.Step()()
		return b.Finish(ctx)
	}
	consumer := kafka.NewConsumer(kafka.Config{
		Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), Topic: s.cfg.KafkaTopic, Group: s.cfg.KafkaGroup, Member: "notifyd-" + s.cfg.Instance,
		MemberVariable: config.Prefix + "INSTANCE", Remembers: s.cfg.Retention, Ping: s.pingForBridge,
		SessionTimeout: s.cfg.KafkaSessionTimeout, Committed: b.Committed, Retry: s.retry, Log: s.log,
		Handler: s.repeats().Drop(kafka.Handler{Begin: s.holdCancelled, Handle: handle, Works: s.bridgeWorks, Park: b.Park, Finish: finish}),
		Deleted: unreadWatch(s.tickets).Check, Lost: unreadWatch(s.tickets).Lost, MinRetention: s.cfg.StaleAfter, Blocked: alarm.Blocked,
		Overtake: true,
	})
	s.metrics.Registry.MustRegister(observe.Busy("notifyd_bridge_batch_seconds", consumer.Busy))
	return consumer
}

func (s *intake) repeats() bridge.Repeats {
	return bridge.Repeats{Pool: s.bridgePool, Timeout: s.cfg.StatementTimeout, Metrics: s.metrics, Log: s.log}
}

// bridgeWorks tests the main pool too, because the bridge's alerts use it. No event is to blame if that is exhausted.
func (s *intake) bridgeWorks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	if err := s.tickets.pool.Ping(ctx); err != nil {
		return err
	}
	return bridge.Works(ctx, s.bridgePool, s.tickets.store)
}

func (s *intake) bridgeConfig(pool *pgxpool.Pool, store *delivery.Store, requests *request.Service) bridge.Config {
	cfg := bridge.Config{
		Store: store.Intake(), Parker: bridge.Holds{Pool: pool}, Alerts: s.tickets.alerts, Messages: s.tickets.messages, Retry: s.retry,
		Metrics: s.metrics, Log: s.log, StaleAfter: s.cfg.StaleAfter, Timeout: s.cfg.StatementTimeout, Requests: requests,
		CancelEach: store.Intake().CancelEach, ApplyEach: requests.ApplyEach, MarkWaiting: store.Intake().MarkWaiting,
	}
	if s.cfg.SendsSMS() {
		cfg.InsertSMS = store.Intake().InsertUnlessCancelled
	}
	return cfg
}

// holdCancelled is the first step of each batch of events.
func (s *intake) holdCancelled(ctx context.Context, records []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	return holds.PutRecords(ctx, s.bridgePool, records)
}

// pingForBridge returns nil if this process reaches the servers that its bridge needs.
func (s *intake) pingForBridge(ctx context.Context) error {
	if err := awaitRabbitMQ(ctx, s.tickets.publisher.Connected); err != nil {
		return err
	}
	return s.tickets.ping(ctx)
}

// newCampaigns accepts emails whether or not this process has marketing workers.
func newCampaigns(c *connections, templates *render.Templates) *campaign.Service {
	return campaign.New(campaign.Config{
		Store: campaign.StoreOf(c.store), Reports: resendhook.Reports{DB: c.pool}, Messages: c.messages, Retry: c.retry, Metrics: c.metrics, Log: c.log, IsDataError: delivery.IsDataError,
		Templates: templates, Suppressions: c.store.Campaigns(),
		UnsubscribeURL: c.cfg.UnsubscribeURL, Refusal: unsubscribe.CheckURLIsSet(c.cfg.UnsubscribeURL),
		// Two confirm timeouts leave time to repeat a publish once.
		Step: 2 * c.cfg.ConfirmTimeout,
	})
}
