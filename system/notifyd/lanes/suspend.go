package lanes

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/contract"
	"mailproof/system/dispatch/standby"
	"mailproof/system/platform/handover"
	"mailproof/system/platform/retry"
)

const (
	// pauseTimeout limits the wait for RabbitMQ to stop its deliveries.
	pauseTimeout = 5 * time.Second
	// bridgeTimeout limits the wait of urgent lanes for the bridge. By default, Kafka
	// delays the first join of an empty group by 3 s.
	bridgeTimeout = 4 * time.Second
	bridgePoll    = 10 * time.Millisecond
)

// stage is when a lane resumes after a start or an outage.
type stage int

const (
	atOnce       stage = iota // no event cancels a campaign
	afterJoin                 // a login code that is late is useless
	afterBacklog              // of events, which may hold cancellations
)

func stageOf(t contract.MailType) stage {
	switch {
	case t == contract.Marketing:
		return atOnce
	case t.IsUrgent():
		return afterJoin
	}
	return afterBacklog
}

// WaitsForBacklog reports whether the messages of a type wait until the backlog of events is read.
func WaitsForBacklog(t contract.MailType) bool { return stageOf(t) == afterBacklog }

// Lane is the workers and the consumers of one lane, as a [Supervisor] needs them.
type Lane struct {
	worker  interface{ SetSuspended(bool) }
	intakes []*sharedIntake
}

// Supervisor lets the lanes of a process take messages only while it has their servers. Each resumes at its
// [stage], so that no email overtakes a cancellation that waits in Kafka.
type Supervisor struct {
	Lanes map[contract.MailType]Lane
	// Probe returns nil if the lanes have their servers. It limits its own time.
	Probe func(context.Context) error
	// BridgeHealth returns nil while the bridge reads events.
	BridgeHealth func() error
	// AwaitBacklog returns when the events that are in Kafka now have been read. It limits its own time.
	AwaitBacklog func(context.Context)
	Retry        retry.Retrier
	Log          *slog.Logger

	active atomic.Bool
}

// Active reports whether all lanes may take messages.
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
		working, cancel := context.WithCancel(ctx)
		var resuming sync.WaitGroup
		resuming.Go(func() { s.resumeInStages(working, afterOutage) })
		err := servers.AwaitOutage(ctx)
		cancel()
		resuming.Wait()
		if ctx.Err() != nil {
			return
		}
		s.Log.Warn("lanes suspended: this process lacks a server, and leaves its messages to other instances", "error", err)
		s.Suspend(ctx)
	}
}

// resumeInStages leaves the remaining lanes suspended if ctx ends.
func (s *Supervisor) resumeInStages(ctx context.Context, afterOutage bool) {
	s.resume(ctx, atOnce)
	reading, done := context.WithCancel(ctx)
	go func() {
		defer done()
		s.AwaitBacklog(ctx)
	}()
	s.awaitBridge(reading) // urgent lanes never resume later than the others
	s.resume(ctx, afterJoin)
	<-reading.Done()
	s.resume(ctx, afterBacklog)
	if ctx.Err() != nil {
		return
	}
	s.active.Store(true)
	if afterOutage {
		s.Log.Info("lanes resumed: this process has its servers again")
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

func (s *Supervisor) resume(ctx context.Context, reached stage) {
	if ctx.Err() != nil {
		return
	}
	for t, l := range s.Lanes {
		if stageOf(t) != reached {
			continue
		}
		l.worker.SetSuspended(false)
		for _, intake := range l.intakes {
			intake.endSuspension()
		}
	}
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
