package notifyd

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
	"mailproof/system/intake/bridge"
	"mailproof/system/intake/request"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/observe"
)

// bridgePoolSize allows for broken connections, which keep their place while they are being closed. The bridge
// uses only one.
const bridgePoolSize = 4

// bridgeOnOwnPool gives the bridge a connection of its own. It runs one statement after the other, and every ticket
// waits for them. In the workers' pool each would queue for a connection, and often have to be prepared there first.
func (s *service) bridgeOnOwnPool(requests request.Config) *bridge.Bridge {
	store := delivery.New(s.bridgePool, s.cfg.Delivery())
	return bridge.New(s.bridgeConfig(s.bridgePool, store, newRequests(requests, s.bridgePool, store)))
}

func (s *service) newBridge(requests request.Config) *kafka.Consumer {
	b := s.bridgeOnOwnPool(requests)
	handle := func(ctx context.Context, records []*kgo.Record) error {
		defer s.precedence.Step()()
		return b.Handle(ctx, records)
	}
	finish := func(ctx context.Context) error {
		defer s.precedence.Step()()
		return b.Finish(ctx)
	}
	consumer := kafka.NewConsumer(kafka.Config{
		Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), Topic: s.cfg.KafkaTopic, Group: s.cfg.KafkaGroup, Member: "notifyd-" + s.cfg.Instance,
		MemberVariable: config.Prefix + "INSTANCE", Remembers: s.cfg.Retention, Ping: s.pingForBridge,
		SessionTimeout: s.cfg.KafkaSessionTimeout, Committed: b.Committed, Retry: s.retry, Log: s.log,
		Handler: s.repeats().Drop(kafka.Handler{Begin: s.holdCancelled, Handle: handle, Works: s.bridgeWorks, Park: b.Park, Finish: finish}),
		Deleted: s.unreadWatch().Check, Lost: s.unreadWatch().Lost, MinRetention: s.cfg.StaleAfter, Blocked: s.alarm.Blocked,
		Overtake: true,
	})
	s.metrics.Registry.MustRegister(observe.Busy("notifyd_bridge_batch_seconds", consumer.Busy))
	return consumer
}

func (s *service) repeats() bridge.Repeats {
	return bridge.Repeats{Pool: s.bridgePool, Timeout: s.cfg.StatementTimeout, Metrics: s.metrics, Log: s.log}
}

// bridgeWorks tests the main pool too, because the bridge's alerts use it. No event is to blame if that is exhausted.
func (s *service) bridgeWorks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	if err := s.pool.Ping(ctx); err != nil {
		return err
	}
	return bridge.Works(ctx, s.bridgePool, s.store)
}

func (s *service) bridgeConfig(pool *pgxpool.Pool, store *delivery.Store, requests *request.Service) bridge.Config {
	cfg := bridge.Config{
		Store: store, Parker: bridge.Holds{Pool: pool}, Alerts: s.alerts, Messages: s.messages, Retry: s.retry,
		Metrics: s.metrics, Log: s.log, StaleAfter: s.cfg.StaleAfter, Timeout: s.cfg.StatementTimeout, Requests: requests,
		CancelEach: store.CancelEach, ApplyEach: requests.ApplyEach, MarkWaiting: store.MarkWaiting,
	}
	if s.cfg.SendsSMS() {
		cfg.InsertSMS = store.InsertUnlessCancelled
	}
	return cfg
}

// holdCancelled is the first step of each batch of events.
func (s *service) holdCancelled(ctx context.Context, records []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	return holds.PutRecords(ctx, s.bridgePool, records)
}
