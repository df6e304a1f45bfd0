package lanes

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/internal/handover"
	"mailproof/system/internal/standby"
	"mailproof/system/retry"
)

const (
	// pauseTimeout limits the wait for RabbitMQ to stop its deliveries.
	pauseTimeout = 5 * time.Second
	// bridgeTimeout limits the wait for the bridge, because emails must flow without Kafka too. By default, Kafka
	// delays the first join of an empty group by 3 s.
	bridgeTimeout = 4 * time.Second
	bridgePoll    = 10 * time.Millisecond
	// headStart lets the bridge read the cancellations that have waited through an outage.
	headStart = 250 * time.Millisecond
)

// Lane is the workers and the consumers of one lane, as a [Supervisor] needs them.
type Lane struct {
	worker  interface{ SetSuspended(bool) }
	intakes []*sharedIntake
}

// Supervisor lets the lanes of a process take messages only while it has their servers. They begin after the bridge, so
// that no email overtakes a cancellation that waits in Kafka.
type Supervisor struct {
	Lanes []Lane
	// Probe returns nil if the lanes have their servers. It limits its own time.
	Probe func(context.Context) error
	// BridgeHealth returns nil while the bridge reads events.
	BridgeHealth func() error
	Retry        retry.Retrier
	Log          *slog.Logger

	active atomic.Bool
}

// Active reports whether the lanes may take messages.
func (s *Supervisor) Active() bool { return s.active.Load() }

// Suspend stops the deliveries, and then lets the workers return theirs. Call it once before the consumers run.
func (s *Supervisor) Suspend(ctx context.Context) {
	s.active.Store(false)
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	for _, l := range s.Lanes {
		for _, intake := range l.intakes {
			_ = intake.suspend(ctx) // a broker that does not confirm it loses the connection, and requeues by itself
		}
		l.worker.SetSuspended(true)
	}
}

// Run resumes and suspends the lanes until ctx ends.
func (s *Supervisor) Run(ctx context.Context) {
	servers := handover.Watch{Probe: s.Probe}
	for afterOutage := false; servers.AwaitWorking(ctx, s.Retry, "claim") == nil; afterOutage = true {
		s.awaitBridge(ctx)
		if afterOutage {
			_ = retry.Sleep(ctx, headStart) // AwaitOutage sees the end of ctx
			s.Log.Info("lanes resumed: this process has its servers again")
		}
		s.resume()
		err := servers.AwaitOutage(ctx)
		if ctx.Err() != nil {
			return
		}
		s.Log.Warn("lanes suspended: this process lacks a server, and leaves its messages to other instances", "error", err)
		s.Suspend(ctx)
	}
}

func (s *Supervisor) awaitBridge(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bridgeTimeout)
	defer cancel()
	for s.BridgeHealth() != nil {
		if retry.Sleep(ctx, bridgePoll) != nil {
			return
		}
	}
}

func (s *Supervisor) resume() {
	for _, l := range s.Lanes {
		l.worker.SetSuspended(false)
		for _, intake := range l.intakes {
			intake.endSuspension()
		}
	}
	s.active.Store(true)
}

// sharedIntake is a consumer that both package standby and a [Supervisor] pause. Neither ends the other's pause.
type sharedIntake struct {
	consumer standby.Intake

	mu        sync.Mutex
	withdrawn bool // by package standby
	suspended bool
}

func (in *sharedIntake) Pause(ctx context.Context) error {
	in.mu.Lock()
	in.withdrawn = true
	in.mu.Unlock()
	return in.consumer.Pause(ctx)
}

func (in *sharedIntake) TakeOne() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.withdrawn = true
	if !in.suspended {
		in.consumer.TakeOne()
	}
}

func (in *sharedIntake) Resume() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.withdrawn = false
	if !in.suspended {
		in.consumer.Resume()
	}
}

func (in *sharedIntake) suspend(ctx context.Context) error {
	in.mu.Lock()
	in.suspended = true
	in.mu.Unlock()
	return in.consumer.Pause(ctx)
}

func (in *sharedIntake) endSuspension() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.suspended = false
	if !in.withdrawn {
		in.consumer.Resume()
	}
}
