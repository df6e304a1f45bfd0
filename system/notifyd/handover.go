package notifyd

import (
	"context"
	"errors"
	"time"

	"mailproof/system/contract"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/retry"
)

// bridgeHeldUp is the age of a batch of events from which Postgres may answer pings, and yet refuse to write.
const bridgeHeldUp = 5 * time.Second

const (
	// connectTime is how long a probe waits for RabbitMQ, so that an ordinary start logs no failure.
	connectTime = 3 * time.Second
	connectPoll = 20 * time.Millisecond
)

// newSupervisor suspends the lanes while this process lacks a server.
func newSupervisor(tickets *connections, bridge *kafka.Consumer, all laneSet, others *accounts.Accounts) *lanes.Supervisor {
	supervised := map[contract.MailType]lanes.Lane{}
	for _, l := range all {
		supervised[l.mailType] = lanes.Standby(others.Standby, l.worker, l.consumers)
	}
	return &lanes.Supervisor{
		Lanes: supervised, Probe: func(ctx context.Context) error { return probeForLanes(ctx, tickets, bridge, all) },
		BridgeHealth: bridge.Health, AwaitBacklog: tickets.awaitBacklog, Retry: tickets.retry, Log: tickets.log,
	}
}

// probeForLanes returns nil if the lanes have their servers. Without RabbitMQ they have nothing to return, but must
// wait for the bridge afterwards. Without only the publisher they go on, because emptying the queues may be the repair.
func probeForLanes(ctx context.Context, tickets *connections, bridge *kafka.Consumer, all laneSet) error {
	if err := awaitRabbitMQ(ctx, func() bool { return tickets.publisher.Connected() || all.connected() }); err != nil {
		return err
	}
	if bridge.Busy() > bridgeHeldUp {
		return tickets.works(ctx)
	}
	return tickets.ping(ctx)
}

// withAlarm lets a publisher report its states to an alarm too.
func withAlarm(cfg amqp.Config, alarm *lanes.Alarm) amqp.Config {
	count := cfg.OnState
	cfg.OnState = func(state amqp.State, cause error) {
		alarm.SetState(state)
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
