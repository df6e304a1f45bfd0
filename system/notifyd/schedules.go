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

// runSchedules publishes the wake-up messages of requests and scheduled emails until ctx ends.
func (s *service) runSchedules(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	released := newWakes(s.laneTypes())
	gate := s.newGate(released)
	running.Go(func() { gate.Run(ctx) })
	for _, t := range s.laneTypes() {
		lane := sendafter.Config{Type: t, Store: s.store, Messages: s.messages, Retry: s.retry, Log: s.log, Released: released[t]}
		if slices.Contains(s.requestLanes(), t) {
			lane.Requested = s.wakes[t]
			lane.QueueLength = s.queueLength(ctx, t)
		}
		if t == contract.Marketing {
			lane.Store = s.marketingStore
			lane.Messages = s.marketingMessages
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
func (s *service) queueLength(ctx context.Context, t contract.MailType) func(context.Context) (int, error) {
	depth := &sweeper.BrokerDepth{URLs: s.cfg.AMQPURLs, Name: "notifyd-" + s.cfg.Instance + " length of " + t.Queue()}
	context.AfterFunc(ctx, depth.Close)
	return func(ctx context.Context) (int, error) {
		ready, _, err := depth.Depth(ctx, t.Queue())
		return ready, err
	}
}

func (s *service) newGate(released wakes) *backlog.Gate {
	types := slices.DeleteFunc(s.laneTypes(), func(t contract.MailType) bool { return !lanes.WaitsForBacklog(t) })
	newestDue := func(ctx context.Context) (time.Time, error) { return s.store.NewestDue(ctx, types) }
	wakeAll := func() {
		for _, t := range types {
			released.wake(t)
		}
	}
	return backlog.NewGate(s.group("schedule"), backlog.PostgresNote{DB: s.pool}, newestDue, wakeAll, s.retry)
}
