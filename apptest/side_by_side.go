package apptest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"mailproof/apptest/experiment"
	"mailproof/apptest/parallel"
	"mailproof/apptest/trial"
	"mailproof/apptest/usage"
)

// attempt is the run of a fault beside others.
type attempt struct {
	fault   trial.Fault
	runner  parallel.Runner
	outcome parallel.Outcome
	ticks   []pressure
	status  atomic.Value // its last progress
	cutOff  bool         // the time of a quick test was over
	// noteEnd tells the budget.
	noteEnd func(parallel.Outcome)
}

// sideBySide begins the next fault whenever the CPU has room, with at most so many at a time. A
// fault whose result cannot be believed gets no record, and an entry in s.repeats. The pool gets each error.
func (s *scheduler) sideBySide(ctx context.Context, faults []trial.Fault, jobs int, pool *parallel.Pool) {
	waiting, running := slices.Clone(faults), map[string]*attempt{}
	ended := make(chan *attempt)
	ticks := time.Tick(parallel.Tick)
	var heldBack time.Duration // how long the next fault has waited only for the CPU
	s.load()
	s.Begin("faults", "")
	for len(running) > 0 || len(waiting) > 0 && ctx.Err() == nil {
		select {
		case <-ticks:
			now := s.load()
			count(running, now)
			admitted := s.admission.Admits(now, ages(running))
			waiting = slices.DeleteFunc(waiting, func(f trial.Fault) bool { return s.settled(f) || s.lacksTime(f, true) })
			switch {
			case len(waiting) == 0 || jobsInUse(running) >= jobs || ctx.Err() != nil:
				heldBack = 0
			case !admitted:
				heldBack += parallel.Tick
				s.explainWait(heldBack)
			default:
				heldBack = 0
				i := 0 // a quick test keeps to the order of priority
				if s.budget == nil {
					i = nextOf(waiting, running)
				}
				a := &attempt{fault: waiting[i]}
				a.runner, a.outcome.Err = pool.TakeFor(s.Config.Config, s.servicesOf(a.fault), jobs-jobsInUse(running))
				waiting, running[a.fault.Name] = slices.Delete(waiting, i, i+1), a
				s.most = max(s.most, jobsInUse(running))
				s.begin(ctx, a, ended)
			}
			s.Progress(fmt.Sprintf("%d of %d done%s", len(s.records), len(s.chosen)-len(s.leftOut), statusOf(running)))
		case a := <-ended:
			delete(running, a.fault.Name)
			a.noteEnd(a.outcome)
			pool.GiveBack(a.runner, a.outcome.Err == nil && !a.cutOff && len(waiting) > 0)
			switch {
			case ctx.Err() != nil:
			case a.cutOff:
				s.leftOut = append(s.leftOut, a.fault.Name)
				pool.Note(trial.PutAside(filepath.Join(s.Dir, a.fault.Name)))
			default:
				pool.Note(s.settle(a))
				pool.Note(s.skipRepeats(faults, running))
			}
		}
	}
}

// noticeableWait is how long a free job may stay unused before the user is told why.
const noticeableWait = 30 * time.Second

// explainWait says once that the CPU keeps the test from using the jobs that the user has asked for.
func (s *scheduler) explainWait(heldBack time.Duration) {
	if s.Most > 0 && heldBack >= noticeableWait {
		s.report(fmt.Sprintf("%sfewer than %d faults run at a time (--jobs): the CPU has no room for another", trial.Notice, s.Most), s.Progress)
	}
}

// count notes a tick of each run.
func count(running map[string]*attempt, now usage.Load) {
	mayNeedCPU := func(r parallel.Runner) bool {
		j, visible := r.(*parallel.Job)
		return !visible || now.NeedsCPU(j.PID())
	}
	for _, a := range running {
		p := uncrowded
		if jobsInUse(running) > 1 && now.Crowded() {
			p = crowded
			if slices.ContainsFunc(parallel.MembersOf(a.runner), mayNeedCPU) {
				p = starved
			}
		}
		a.ticks = append(a.ticks, p)
	}
}

func ages(running map[string]*attempt) (all []time.Duration) {
	for _, a := range running {
		for range parallel.MembersOf(a.runner) {
			all = append(all, time.Duration(len(a.ticks))*parallel.Tick)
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
func nextOf(waiting []trial.Fault, running map[string]*attempt) int {
	quick := 0
	for name := range running {
		if IsQuick(name) {
			quick++
		}
	}
	if IsQuick(waiting[0].Name) && 2*quick <= len(running) {
		return 0
	}
	slowest := slices.MaxFunc(waiting, func(a, b trial.Fault) int {
		return cmp.Compare(a.Traits().Slowness, b.Traits().Slowness)
	})
	return slices.IndexFunc(waiting, func(f trial.Fault) bool { return f.Name == slowest.Name })
}

func (s *scheduler) begin(ctx context.Context, a *attempt, ended chan<- *attempt) {
	if planned := s.repeats[a.fault.Name]; planned != nil {
		s.Say(fmt.Sprintf("%s runs again: %s", a.fault.Name, planned.why))
	}
	a.status.Store(trial.Begins)
	a.noteEnd = s.budget.begin(a.fault)
	cancel := func() {}
	if s.budget.cutsOff(a.fault) && !s.isRepeat(a.fault) {
		ctx, cancel = context.WithDeadline(ctx, s.budget.end)
	}
	go func() {
		defer cancel()
		if a.outcome.Err == nil {
			a.outcome = a.runner.Do(ctx, parallel.Task{Fault: a.fault.Name, Learned: s.learned, Snapshots: s.copies}, func(text string) {
				s.report(text, func(text string) { a.status.Store(text) })
			})
		}
		a.cutOff = ctx.Err() != nil
		ended <- a
	}()
}

// servicesOf lists the services that get a run each under a fault.
func (s *scheduler) servicesOf(f trial.Fault) []string {
	return experiment.ServicesOf(s.Config.Config, f, s.learned)
}

// countRuns is how many jobs some faults can keep busy.
func (s *scheduler) countRuns(faults []trial.Fault) (n int) {
	for _, f := range faults {
		n += max(1, len(s.servicesOf(f)))
	}
	return n
}

func jobsInUse(running map[string]*attempt) (n int) {
	for _, a := range running {
		n += len(parallel.MembersOf(a.runner))
	}
	return n
}
