package notifyd

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/intake/bridge"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/retry"
	"mailproof/system/watch/outage"
	"mailproof/system/wiring"
)

// connections are a pool of Postgres and a publisher of RabbitMQ, with what writes through them. Marketing has its own,
// so that a campaign of 50,000 emails makes no ticket wait for the database or for a confirm
// (docs/adr/0007-separate-lanes.md).
type connections struct {
	process
	pool      *pgxpool.Pool
	store     *delivery.Store
	alerts    *alerts.Raiser
	publisher *amqp.Publisher
	messages  wakeup.Publisher
}

// newConnections has no publisher until [connections.publishWith].
func newConnections(p process, pool *pgxpool.Pool, outages *outage.Watch) *connections {
	store := delivery.New(pool, p.cfg.Delivery())
	return &connections{
		process: p, pool: pool, store: store, alerts: alerts.New(outages.Filter(store.Incidents()), p.log, p.metrics, p.cfg.AlertWebhook),
	}
}

func (c *connections) publishWith(session amqp.Config) {
	c.publisher = amqp.NewPublisher(session)
	c.messages = wakeup.Publisher{Broker: c.publisher, Backoff: retry.Default(), Log: c.log, Count: c.metrics}
}

// shared is these connections as the parts that monolithd also has see them. It has no budget.
func (c *connections) shared() wiring.Process {
	return wiring.Process{
		Settings: c.cfg.Settings, Delivery: c.cfg.Delivery(), Pool: c.pool, Store: c.store, Messages: c.messages,
		Alerts: c.alerts, Metrics: c.metrics, Log: c.log,
	}
}

// works asks whether Postgres does what the bridge and the workers need.
func (c *connections) works(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.StatementTimeout)
	defer cancel()
	return bridge.Works(ctx, c.pool, c.store)
}

func (c *connections) deadLetters() dlq.Publisher {
	return dlq.Publisher{Store: c.store.Sweeps(), Messages: c.messages, Alerts: c.alerts, Retry: c.retry, Count: c.metrics}
}

// relays suppresses the addresses that a mail server has rejected.
func (c *connections) relays() suppressions.Relays { return c.shared().Relays(c.cfg.MarketingLogin()) }

// publishing runs do beside the publisher, for a command.
func (c *connections) publishing(ctx context.Context, do func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- c.publisher.RunBriefly(ctx) }()
	err := do(ctx)
	stop()
	return errors.Join(err, <-done)
}

func (c *connections) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.StatementTimeout)
	defer cancel()
	return c.pool.Ping(ctx)
}

// amqp configures a session that declares one lane, or all for "".
func (c *connections) amqp(duty string, only contract.MailType) amqp.Config {
	topology := amqp.Topology{
		TicketDelays: c.cfg.RetryDelays, MarketingDelays: c.cfg.RetryDelays, DeliveryLimit: c.cfg.DeliveryLimit, Others: lanes.OfRequests(c.cfg), Only: only,
	}
	c.metrics.StartLink(duty, string(amqp.StateWaiting), string(amqp.StateConnected), string(amqp.StateLost),
		string(amqp.StateBlocked), string(amqp.StateUnblocked))
	return amqp.Config{
		URLs: c.cfg.AMQPURLs, Name: "notifyd-" + c.cfg.Instance + " " + duty,
		ConfirmTimeout: c.cfg.ConfirmTimeout, Setup: topology.Declare, Log: c.log,
		OnState:    func(st amqp.State, _ error) { c.metrics.AMQP(duty, string(st)) },
		OnConflict: c.queueConflict,
		ProbeQueue: amqp.ProbeQueue, OnConfirm: c.metrics.Confirms(duty, strings.HasSuffix(duty, "publisher")),
	}
}

// queueConflict raises an alert for a queue that exists with other arguments.
func (c *connections) queueConflict(ctx context.Context, err error) {
	c.shared().Raise(ctx, alerts.Alert{Kind: alerts.QueueConflict, Subject: "RabbitMQ", Occurrence: wiring.Today() + " " + err.Error(), Detail: err.Error()})
}
