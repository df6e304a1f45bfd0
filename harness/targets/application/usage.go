//go:build linux

package application

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"mailproof/harness/infra/guardian"
	"mailproof/harness/targets/application/internal/trace"
	"mailproof/internal/snapshot"
)

// usage traces the commands of a fault-free run. An application's code may lie anywhere, as in a virtual
// environment, and the run is kept only as long as all of it is unchanged.
type usage struct {
	began time.Time
	lines sync.Map // that [System.traceOnce] has run

	mu      sync.Mutex
	tracers []*trace.Tracer
}

// beginUsage traces all further commands, if the run may be kept.
func (s *System) beginUsage() {
	store := &s.machine.Snapshots
	l := snapshot.LearningOf(store)
	if l.Trace = l.Trace && store.Prepared != nil && !l.Snapshot.IsZero(); l.Trace {
		s.usage = &usage{began: time.Now()}
	}
}

// launch starts a command of the application.
func (s *System) launch(ctx context.Context, c guardian.Command) (*guardian.Process, error) {
	if s.usage == nil {
		return s.guardian.Launch(ctx, c)
	}
	p, tracer, err := trace.Start(ctx, s.guardian, c)
	if err == nil {
		s.usage.mu.Lock()
		defer s.usage.mu.Unlock()
		s.usage.tracers = append(s.usage.tracers, tracer)
	}
	return p, err
}

// traceOnce runs a query such as expect one more time, because [guardian.Guardian.Run] cannot be traced.
func (s *System) traceOnce(ctx context.Context, line string) {
	if s.usage == nil {
		return
	}
	if _, done := s.usage.lines.LoadOrStore(line, true); !done {
		_ = s.Run(ctx, "traced", line) // the untraced run reports its errors
	}
}

// endUsage adds what the commands have used to the machine's [snapshot.Learning]. It needs the run's mounts.
func (s *System) endUsage() {
	if s.usage == nil {
		return
	}
	s.usage.mu.Lock()
	defer s.usage.mu.Unlock()
	l, paths := snapshot.LearningOf(&s.machine.Snapshots), map[string]trace.Use{}
	for _, tracer := range s.usage.tracers {
		result := tracer.Result()
		wasKilledAtOnce := len(result.Paths) == 0 && len(paths) > 0
		if result.Err != nil && !wasKilledAtOnce {
			l.Doubt = fmt.Sprintf("mailproof cannot see which files the application uses: %v", result.Err)
		}
		for path, use := range result.Paths {
			paths[path] |= use
		}
	}
	s.usage.tracers = nil
	files := s.filesUsed(paths, s.usage.began)
	for path, state := range files.inputs {
		if _, seen := l.Used[path]; !seen || files.written[path] { // a change between two runs must make them stale
			l.Used[path] = state
		}
	}
	if files.edited != "" {
		l.Doubt = cmp.Or(l.Doubt, files.edited+" changed while they ran")
	}
	if files.socket != "" {
		l.Doubt = cmp.Or(l.Doubt, "the application connects to "+files.socket)
	}
}
