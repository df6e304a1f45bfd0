package apptest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/internal/sleep"
)

// Session runs one application with any number of schedules. Calls of Run may overlap.
type Session struct {
	Menu Menu
	// Parallel is how many runs the machine takes at a time.
	Parallel int

	scheduler *scheduler
	machine   sync.RWMutex // locked by a run that nothing may disturb
	stop      func()

	mu            sync.Mutex // guards what follows
	alone, beside parallel.Pool
	running       map[string]*attempt
	// crowded are the folders of the runs that lacked emails and were repeated alone. missed counts the
	// emails that they lacked, and missedAgain those that their repeats did.
	crowded             []string
	missed, missedAgain int
}

// Tried is the run of a [record.Schedule].
type Tried struct {
	Result result.Fault
	// Broken names the checks that fail, the worst first.
	Broken []string
	// Chains says for each chain that was begun what it has done.
	Chains []faults.Met
	record record.Record
}

// Names reports whether an email of this customer is a finding.
func (t Tried) Names(customer string) bool {
	return slices.ContainsFunc(t.Result.Causes, func(c result.Cause) bool {
		return slices.ContainsFunc(c.Emails, func(m result.Mail) bool { return m.Recipient == customer })
	})
}

// Open learns which emails the application sends. With jobs, each run has a network of its own, as in
// [RunJobs]; with nil they run in this process, one at a time. The session must be closed after an error too.
func Open(ctx context.Context, c Config, jobs *Jobs) (*Session, error) {
	t := inProcess(c)
	if jobs != nil {
		t = inJobs(c, *jobs)
	}
	s := &Session{Parallel: 1, scheduler: t, running: map[string]*attempt{}, stop: func() {}}
	s.beside.Start = t.newRunner
	s.alone.Start = func(services string, _ bool) (parallel.Runner, error) { return t.newRunner(services+"-alone", false) }
	var err error
	if t.first, err = s.alone.Take(); err != nil {
		return s, err
	}
	s.alone.GiveBack(t.first, true)
	t.Begin("no fault", "two runs, to learn which emails the application sends")
	needed, err := t.learn(ctx, t.Most == 0)
	if err != nil {
		return s, err
	}
	if s.Menu, s.Parallel = c.menu(t.learned), t.Most; t.Most == 0 {
		const runs = 30 // of a usual search
		s.Parallel, _ = needed.Jobs(runs, runtime.GOMAXPROCS(0), parallel.FreeMemory())
		s.Parallel = min(s.Parallel, 2*runtime.GOMAXPROCS(0))
	}
	if s.Parallel > 1 {
		s.watchLoad()
	}
	return s, nil
}

func (s *Session) watchLoad() {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	go func() {
		for sleep.For(ctx, parallel.Tick) {
			now := s.scheduler.load()
			s.mu.Lock()
			count(s.running, now)
			s.mu.Unlock()
		}
	}()
}

// Close ends the services.
func (s *Session) Close() error {
	s.stop()
	return errors.Join(s.beside.Close(), s.alone.Close())
}

// Run runs a schedule in a folder below that of the session. If other runs may have caused its result, it
// runs it again alone, and says so in [result.Fault.Alone].
func (s *Session) Run(ctx context.Context, plan record.Schedule, dir string) (Tried, error) {
	name, err := filepath.Rel(s.scheduler.Dir, dir)
	if err != nil {
		return Tried{}, err
	}
	why, missed := "", 0
	if s.Parallel > 1 {
		s.machine.RLock()
		a := s.attempt(ctx, &s.beside, plan, name)
		s.machine.RUnlock()
		why = s.scheduler.doubted(a)
		if why == "" {
			return s.tried(a.outcome.Record, ""), nil
		}
		missed = s.scheduler.missedIn(a)
	}
	s.machine.Lock()
	defer s.machine.Unlock()
	if missed > 0 && ctx.Err() == nil {
		if err := s.keepCrowded(dir); err != nil {
			return Tried{}, err
		}
	}
	if err := errors.Join(context.Cause(ctx), os.RemoveAll(dir)); err != nil {
		return Tried{}, err
	}
	o := s.attempt(ctx, &s.alone, plan, name).outcome
	s.mu.Lock()
	if missed > 0 {
		s.missed += missed
		s.missedAgain += s.scheduler.missedIn(&attempt{outcome: o})
	}
	s.mu.Unlock()
	if o.Err != nil {
		return Tried{}, fmt.Errorf("schedule %s (%s): %w", name, plan, o.Err)
	}
	return s.tried(o.Record, why), nil
}

// keepCrowded moves the evidence of a run to where a search does not remove it.
func (s *Session) keepCrowded(dir string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := fmt.Sprintf("crowded-%d", len(s.crowded)+1)
	s.crowded = append(s.crowded, name)
	return os.Rename(dir, filepath.Join(s.scheduler.Dir, name))
}

func (s *Session) attempt(ctx context.Context, pool *parallel.Pool, plan record.Schedule, name string) *attempt {
	a := new(attempt)
	s.mu.Lock()
	a.runner, a.outcome.Err = pool.Take()
	s.running[name] = a
	s.mu.Unlock()
	if a.outcome.Err == nil {
		a.outcome = a.runner.Do(ctx, parallel.Task{Fault: name, Learned: s.scheduler.learned, Snapshots: s.scheduler.copies, Schedule: &plan}, func(string) {})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, local := a.runner.(*parallel.Local) // a job ends with ctx
	delete(s.running, name)
	pool.GiveBack(a.runner, local || a.outcome.Err == nil && ctx.Err() == nil)
	return a
}

func (s *Session) tried(r record.Record, alone string) Tried {
	m := facts.ModelOf(s.scheduler.learned)
	t := Tried{Result: judge.Judge(s.scheduler.learned, r), Broken: judge.Broken(m, (*facts.Record)(&r)), record: r}
	if t.Result.Alone = alone; r.Breaks != nil {
		t.Chains = r.Breaks.Chains
	}
	return t
}

// Keep moves the evidence of a run into a folder of this name, where [Check] finds it. command repeats the run.
func (s *Session) Keep(t *Tried, name, command string) error {
	dir := filepath.Join(s.scheduler.Dir, name)
	r := &t.record
	if r.Fault != name {
		if err := errors.Join(os.RemoveAll(dir), os.Rename(filepath.Join(s.scheduler.Dir, r.Fault), dir)); err != nil {
			return err
		}
	}
	r.Fault, r.Command = name, command
	return record.Save(filepath.Join(dir, record.RecordFile), r)
}

// Conclude is the report of a session that shows these runs.
func (s *Session) Conclude(kept ...Tried) result.Application {
	var records []record.Record
	for _, t := range kept {
		records = append(records, t.record)
	}
	res := judge.Conclude(s.scheduler.learned, records)
	res.Jobs = s.Parallel
	s.mu.Lock()
	defer s.mu.Unlock()
	res.Summary = strings.TrimSpace(res.Summary + " " + judge.MissedAtFirst(s.missed, s.missedAgain, s.crowded))
	return res
}
