package search

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
)

// A schedule holds workingUnits of the machine, and waitingUnits once it only waits for a timer, such as the 70 s for
// which reminders are held after an outage of Kafka. It keeps these so that none that needs the servers alone starts.
const workingUnits, waitingUnits = 4, 1

// machine divides the CPU and the servers among the schedules that run.
type machine struct {
	units *semaphore.Weighted
	size  int64
}

// newMachine has room for so many schedules that work, and beside them for some that wait.
func newMachine(parallel int) machine {
	const spareUnits = workingUnits - 1 // too few for one more that works
	size := int64(max(parallel, 1))*workingUnits + spareUnits
	return machine{units: semaphore.NewWeighted(size), size: size}
}

// reserve waits until there is room for a schedule. One that runs alone gets the whole machine.
func (m machine) reserve(ctx context.Context, alone bool) (*share, error) {
	wanted := int64(workingUnits)
	if alone {
		wanted = m.size
	}
	if err := m.units.Acquire(ctx, wanted); err != nil {
		return nil, err
	}
	return &share{units: m.units, held: wanted}, nil
}

// share is the part of the machine that one schedule holds.
type share struct {
	units *semaphore.Weighted
	mu    sync.Mutex // guards held
	held  int64
}

func (s *share) reduceToWaiting() { s.reduceTo(waitingUnits) }

func (s *share) release() { s.reduceTo(0) }

func (s *share) reduceTo(kept int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held > kept {
		s.units.Release(s.held - kept)
		s.held = kept
	}
}

// waitingAfter is how long a system must show no sign of life, after its faults, to count as waiting for a timer.
const waitingAfter = 3 * time.Second

// waitWatcher shows nothing, because many schedules run at a time. It calls onWaiting while its schedule only waits.
type waitWatcher struct{ onWaiting func() }

func (waitWatcher) Begin(int, int, runner.Scenario, runner.Variant) {}

func (w waitWatcher) Status(status runner.Status) {
	if status.Phase == runner.PhaseQuiesce && status.Still >= waitingAfter {
		w.onWaiting()
	}
}

func (waitWatcher) Done(summary.Scenario) {}
