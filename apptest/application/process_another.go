//go:build linux

package application

import (
	"context"
	"slices"
	"time"
)

// idleAfter is how long a process must have used next to no CPU time to count as started.
const idleAfter = 500 * time.Millisecond

// OneMoreOfEach starts another copy of each process that may have copies, except for containers.
// started reports whether each copy has done what it does first: it has ended, or it waits. It must
// be called again and again.
func (s *System) OneMoreOfEach(ctx context.Context) (started func() bool, err error) {
	var starting []func() bool
	for _, p := range s.Processes() {
		if _, original := s.file.Processes[p.name]; !original || s.file.Compose != "" || p.Single || p.Ready != "" || !p.Program.Kill {
			continue
		}
		name := p.name + "-extra"
		start := func(ctx context.Context) (life, error) {
			return s.guardian.Launch(ctx, s.program(name, p.Run))
		}
		if err := s.add(ctx, name, p.Program, start); err != nil {
			return nil, err
		}
		all := s.Processes()
		starting = append(starting, settles(all[len(all)-1].current()))
	}
	return func() bool {
		starting = slices.DeleteFunc(starting, func(settled func() bool) bool { return settled() })
		return len(starting) == 0
	}, nil
}

// settles returns a function that reports whether a process has ended, or is idle with all its children.
func settles(l life) func() bool {
	ticks, since := uint(0), time.Now()
	return func() bool {
		now, runs := uint(0), false
		for _, stat := range families(l.PID())[l.PID()] {
			now, runs = now+stat.UTime+stat.STime, runs || stat.State == "R" || stat.State == "D"
		}
		if runs || now > ticks+1 || now < ticks {
			ticks, since = now, time.Now()
		}
		return !l.Running() || time.Since(since) > idleAfter
	}
}
