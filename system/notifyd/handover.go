package notifyd

import (
	"context"
	"errors"
	"time"

	"mailproof/system/intake/backlog"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/retry"
)

// bridgeHeldUp is the age of a batch of events from which Postgres may answer pings, and yet refuse to write.
const bridgeHeldUp = 5 * time.Second

const (
	// connectTime is how long a probe waits for RabbitMQ, so that an ordinary start logs no failure.
	connectTime = 3 * time.Second
	connectPoll = 20 * time.Millisecond
)

// pingForBridge returns nil if this process reaches the servers that its bridge needs.
func (s *service) pingForBridge(ctx context.Context) error {
	if err := awaitRabbitMQ(ctx, s.publisher.Connected); err != nil {
		return err
	}
	return s.pingDatabase(ctx)
}

// probeForLanes returns nil if the lanes have their servers. Without RabbitMQ they have nothing to return, but must
// wait for the bridge afterwards. Without only the publisher they go on, because emptying the queues may be the repair.
func (s *service) probeForLanes(ctx context.Context) error {
	if err := awaitRabbitMQ(ctx, func() bool { return s.publisher.Connected() || s.lanesUp() }); err != nil {
		return err
	}
	if s.bridgeConsumer.Busy() > bridgeHeldUp {
		return s.canWrite(s.pool, s.store)(ctx)
	}
	return s.pingDatabase(ctx)
}

func (s *service) awaitBacklog(ctx context.Context) { s.group("backlog").Await(ctx) }

// group is the bridge's consumer group, as a client for one duty sees it.
func (s *service) group(duty string) backlog.Group {
	return backlog.Group{
		Brokers: s.cfg.KafkaBrokers, KafkaOpts: s.cfg.KafkaOpts(), ClientID: "notifyd-" + s.cfg.Instance + "-" + duty,
		Name: s.cfg.KafkaGroup, Topic: s.cfg.KafkaTopic, Log: s.log,
	}
}

// withAlarm lets a publisher report its states to s.alarm too.
func (s *service) withAlarm(cfg amqp.Config) amqp.Config {
	count := cfg.OnState
	cfg.OnState = func(state amqp.State, cause error) {
		s.alarm.SetState(state)
		count(state, cause)
	}
	return cfg
}

func awaitRabbitMQ(ctx context.Context, connected func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	for !connected() {
		if retry.Sleep(ctx, connectPoll) != nil {
			return errors.New("not connected to RabbitMQ")
		}
	}
	return nil
}

func (s *service) pingDatabase(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	return s.pool.Ping(ctx)
}
