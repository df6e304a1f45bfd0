package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// attempt is the run of a fault beside others.
type attempt struct {
	fault   Fault
	runner  runner
	outcome outcome
	ticks   []pressure
	status  atomic.Value // its last progress
	cutOff  bool         // the time of a quick test was over
	// noteEnd tells the budget.
	noteEnd func(outcome)
}

// sideBySide begins the next fault whenever the CPU has room, with at most so many at a time. A
// fault whose result cannot be believed gets no record, and an entry in s.repeats. The pool gets each error.
func (s *schedule) sideBySide(ctx context.Context, faults []Fault, jobs int, pool *runners) {
	waiting, running := slices.Clone(faults), map[string]*attempt{}
	ended := make(chan *attempt)
	ticks := time.Tick(tick)
	var heldBack time.Duration // how long the next fault has waited only for the CPU
	s.load()
	s.Begin("faults", "")
	for len(running) > 0 || len(waiting) > 0 && ctx.Err() == nil {
		select {
		case <-ticks:
			now := s.load()
			count(running, now)
			admitted := s.admission.admits(now, ages(running))
			waiting = slices.DeleteFunc(waiting, func(f Fault) bool { return s.settled(f) || s.lacksTime(f, true) })
			switch {
			case len(waiting) == 0 || jobsInUse(running) >= jobs || ctx.Err() != nil:
				heldBack = 0
			case !admitted:
				heldBack += tick
				s.explainWait(heldBack)
			default:
				heldBack = 0
				i := 0 // a quick test keeps to the order of priority
				if s.budget == nil {
					i = nextOf(waiting, running)
				}
				a := &attempt{fault: waiting[i]}
				a.runner, a.outcome.err = s.takeFor(a.fault, jobs-jobsInUse(running), pool)
				waiting, running[a.fault.Name] = slices.Delete(waiting, i, i+1), a
				s.most = max(s.most, jobsInUse(running))
				s.begin(ctx, a, ended)
			}
			s.Progress(fmt.Sprintf("%d of %d done%s", len(s.records), len(s.chosen)-len(s.leftOut), statusOf(running)))
		case a := <-ended:
			delete(running, a.fault.Name)
			a.noteEnd(a.outcome)
			pool.giveBack(a.runner, a.outcome.err == nil && !a.cutOff && len(waiting) > 0)
			switch {
			case ctx.Err() != nil:
			case a.cutOff:
				s.leftOut = append(s.leftOut, a.fault.Name)
				pool.note(putAside(filepath.Join(s.Dir, a.fault.Name)))
			default:
				pool.note(s.settle(a))
				pool.note(s.skipRepeats(faults, running))
			}
		}
	}
}

// noticeableWait is how long a free job may stay unused before the user is told why.
const noticeableWait = 30 * time.Second

// explainWait says once that the CPU keeps the test from using the jobs that the user has asked for.
func (s *schedule) explainWait(heldBack time.Duration) {
	if s.Most > 0 && heldBack >= noticeableWait {
		s.report(fmt.Sprintf("%sfewer than %d faults run at a time (--jobs): the CPU has no room for another", notice, s.Most), s.Progress)
	}
}

// count notes a tick of each run.
func count(running map[string]*attempt, now load) {
	mayNeedCPU := func(r runner) bool {
		j, visible := r.(*job)
		return !visible || j.needsCPU(now)
	}
	for _, a := range running {
		p := uncrowded
		if jobsInUse(running) > 1 && now.crowded() {
			p = crowded
			if slices.ContainsFunc(membersOf(a.runner), mayNeedCPU) {
				p = starved
			}
		}
		a.ticks = append(a.ticks, p)
	}
}

func ages(running map[string]*attempt) (all []time.Duration) {
	for _, a := range running {
		for range membersOf(a.runner) {
			all = append(all, time.Duration(len(a.ticks))*tick)
		}
	}
	return all
}

// statusOf has a line for each run, with what it is waiting for.
func statusOf(running map[string]*attempt) string {
	var lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(running)) {
		fmt.Fprintf(&lines, "\n%s: %s", name, running[name].status.Load())
	}
	return lines.String()
}

// nextOf chooses among faults that are sorted by priority. It takes the slowest, so that the others run during its
// wait, and the short ones fill the end. But the quick ones get half of the jobs, so that findings come early.
func nextOf(waiting []Fault, running map[string]*attempt) int {
	quick := 0
	for name := range running {
		if IsQuick(name) {
			quick++
		}
	}
	if IsQuick(waiting[0].Name) && 2*quick <= len(running) {
		return 0
	}
	slowest := slices.MaxFunc(waiting, func(a, b Fault) int {
		return cmp.Compare(a.traits().Slowness, b.traits().Slowness)
	})
	return slices.IndexFunc(waiting, func(f Fault) bool { return f.Name == slowest.Name })
}

func (s *schedule) begin(ctx context.Context, a *attempt, ended chan<- *attempt) {
	if planned := s.repeats[a.fault.Name]; planned != nil {
		s.Say(fmt.Sprintf("%s runs again: %s", a.fault.Name, planned.why))
	}
	a.status.Store(runBegins)
	a.noteEnd = s.budget.begin(a.fault)
	cancel := func() {}
	if s.budget.cutsOff(a.fault) && !s.isRepeat(a.fault) {
		ctx, cancel = context.WithDeadline(ctx, s.budget.end)
	}
	go func() {
		defer cancel()
		if a.outcome.err == nil {
			a.outcome = a.runner.do(ctx, task{Fault: a.fault.Name, Learned: s.learned, Snapshots: s.copies}, func(text string) {
				s.report(text, func(text string) { a.status.Store(text) })
			})
		}
		a.cutOff = ctx.Err() != nil
		ended <- a
	}()
}

// runners keeps those that have finished a fault for the next one, because services are slow to start.
type runners struct {
	start   func(services string, beside bool) (runner, error)
	started int
	idle    []runner
	closing sync.WaitGroup

	mu  sync.Mutex
	err error
}

func (p *runners) take() (runner, error) {
	if len(p.idle) > 0 {
		r := p.idle[0]
		p.idle = p.idle[1:]
		return r, nil
	}
	p.started++
	r, err := p.start(filepath.Join("services", fmt.Sprintf("job-%d", p.started)), true)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (p *runners) giveBack(r runner, needed bool) {
	switch {
	case r == nil:
	case needed:
		p.idle = append(p.idle, membersOf(r)...)
	default:
		p.closing.Go(func() { p.note(r.close()) })
	}
}

func (p *runners) note(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = errors.Join(p.err, err)
}

func (p *runners) close() error {
	for _, r := range p.idle {
		p.giveBack(r, false)
	}
	p.closing.Wait()
	return p.err
}
