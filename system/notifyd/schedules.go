package notifyd

import (
	"context"
	"slices"
	"sync"
	"time"

	"mailproof/system/contract"
	"mailproof/system/dispatch/sendafter"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/intake/backlog"
	"mailproof/system/notifyd/lanes"
)

// wakes start a round of each lane's schedule ahead of its time.
type wakes map[contract.MailType]chan struct{}

func newWakes(types []contract.MailType) wakes {
	w := wakes{}
	for _, t := range types {
		w[t] = make(chan struct{}, 1)
	}
	return w
}

func (w wakes) wake(t contract.MailType) {
	select {
	case w[t] <- struct{}{}:
	default: // a round is asked for already, or this process lacks the lane
	}
}

// schedules publishes the wake-up messages of requests and scheduled emails.
type schedules struct {
	process
	tickets, marketing *connections
	requested          wakes
	alarm              *lanes.Alarm
}

func (s schedules) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	released := newWakes(lanes.Types(s.cfg))
	gate := s.newGate(released)
	running.Go(func() { gate.Run(ctx) })
	for _, t := range lanes.Types(s.cfg) {
		lane := sendafter.Config{Type: t, Store: s.tickets.store, Messages: s.tickets.messages, Retry: s.retry, Log: s.log, Released: released[t]}
		if slices.Contains(lanes.OfRequests(s.cfg), t) {
			lane.Requested = s.requested[t]
			lane.QueueLength = s.queueLength(ctx, t)
		}
		if t == contract.Marketing {
			lane.Store = s.marketing.store
			lane.Messages = s.marketing.messages
		}
		if lanes.WaitsForBacklog(t) {
			lane.DueBy = gate.DueBy
			lane.AwaitRelease = s.alarm.AwaitRelease
		}
		running.Go(func() { sendafter.Run(ctx, lane) })
	}
}

// queueLength has a connection of its own until ctx ends, so that another lane's broken queue slows no reminder.
// It connects at the first call.
func (s schedules) queueLength(ctx context.Context, t contract.MailType) func(context.Context) (int, error) {
	depth := &sweeper.BrokerDepth{URLs: s.cfg.AMQPURLs, Name: "notifyd-" + s.cfg.Instance + " length of " + t.Queue()}
	context.AfterFunc(ctx, depth.Close)
	return func(ctx context.Context) (int, error) {
		ready, _, err := depth.Depth(ctx, t.Queue())
		return ready, err
	}
}

func (s schedules) newGate(released wakes) *backlog.Gate {
	types := slices.DeleteFunc(lanes.Types(s.cfg), func(t contract.MailType) bool { return !lanes.WaitsForBacklog(t) })
	newestDue := func(ctx context.Context) (time.Time, error) { return s.tickets.store.Sweeps().NewestDue(ctx, types) }
	wakeAll := func() {
		for _, t := range types {
			released.wake(t)
		}
	}
	return backlog.NewGate(s.group("schedule"), backlog.PostgresNote{DB: s.tickets.pool}, newestDue, wakeAll, s.retry)
}
