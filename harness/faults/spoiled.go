package faults

import (
	"context"
	"time"

	"mailproof/harness/faults/proxy"
	"mailproof/internal/sleep"
)

// leavesWithin is how long a client may stay on a connection that cannot work. The connection stays
// broken after that, and the fault excuses no more.
const leavesWithin = 20 * time.Second

// shortConfirm lets a publisher give a silent channel up within a run: that takes four of these.
var shortConfirm = map[string]string{"NOTIFYD_CONFIRM_TIMEOUT": "1s"}

// spoils breaks the connections to RabbitMQ that are open, and returns when their clients have left them.
func spoils(how proxy.Spoilage) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "connections to RabbitMQ", Inject: func(ctx context.Context) (Witness, error) {
			s.Proxies.RabbitMQ.Spoiling.Lock()
			defer s.Proxies.RabbitMQ.Spoiling.Unlock()
			spoiled := s.Proxies.RabbitMQ.Spoil(how)
			sleep.For(ctx, p.Lasts)
			within(ctx, p.Wait, func() bool { met, _ := spoiled.Met(); return met > 0 })
			spoiled.Spare()
			within(ctx, leavesWithin, func() bool { _, open := spoiled.Met(); return open == 0 })
			met, _ := spoiled.Met()
			return counted(met, "connections were affected"), ctx.Err()
		}}
	}
}

// within waits until done, and no longer than limit.
func within(ctx context.Context, limit time.Duration, done func() bool) {
	const poll = 100 * time.Millisecond
	for end := time.Now().Add(limit); !done() && time.Now().Before(end) && sleep.For(ctx, poll); {
		continue
	}
}
