package runner

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Runner runs the variants. A variantRun takes each one through its phases. Variants run in
// parallel, with databases, queues and topics of their own, where that changes no verdict: see
// [Scenario.Waits], [Scenario.Alone] and [Scenario.Exclusive]. One that has no verdict beside
// others, for example because it missed a time limit, runs again alone. A failure never does.
type Runner struct {
	Launcher Launcher
	// Dir is the run's folder; each variant gets one below it.
	Dir  string
	Seed uint64
	// Clock gives monotonic nanoseconds, the time base of all evidence. Began is
	// its reading when the run began, before the infrastructure was started; 0 means
	// the call of Run.
	Clock func() int64
	Began int64
	// DisabledFaults are names of faults whose Inject does nothing, and NoTraffic
	// leaves out the workload: the harness's tests of itself.
	DisabledFaults []string
	NoTraffic      bool
	// EndStalled ends the wait for an idle system once nothing has happened for longer than
	// any delay of the system. The verdict is the same as at the time limit.
	EndStalled bool
	// Queue says when each variant starts; nil runs one at a time.
	Queue *queue.Queue
	// Queued is called once the variants are in the queue, so that jobs which it adds cannot pass them. May be nil.
	Queued func()
	// HasJobsOnOtherServers says that Queued adds jobs which can run beside a variant that is [Scenario.Exclusive]. Such a
	// variant then starts before the ordinary ones, instead of running by itself after them.
	HasJobsOnOtherServers bool
	// Earlier is the summary to go on from. The variants that it has finished are not
	// run again.
	Earlier summary.Run
	// Save is given the summary so far, at first and each time a variant has ended.
	// May be nil.
	Save func(summary.Run)
	// Again writes the command line that runs these variants ("kill-mid-send/at-most-once") again
	// with the same seed; no variants means all that were chosen.
	Again func(variants ...string) string
	Watch Watcher
}

// Watcher receives the progress of a run. Its methods are called one at a time.
type Watcher interface {
	// Begin begins the i-th of n variants.
	Begin(i, n int, s Scenario, v Variant)
	// Status comes a few times per second.
	Status(Status)
	Done(summary.Scenario)
}

// Status is a moment of a variant.
type Status struct {
	Scenario, Policy, Phase string
	Bookings, Confirmed     int // to be made, acknowledged
	Stored                  int
	Pending                 map[string]string // email → what it waits for
	Still                   time.Duration     // for how long the pending emails have shown no sign of life
	Fault                   string            // a fault in progress
	Injected, Injections    int
	// Provisional is nil until a whole campaign is through.
	Provisional *Provisional
}

// Run takes every variant through its phases and returns the summary. It returns an error only
// if ctx ended. A variant's own errors are in its verdict.
func (r *Runner) Run(ctx context.Context, chosen []Scenario) (summary.Run, error) {
	began := r.Began
	if began == 0 {
		began = r.Clock()
	}
	r.Watch = &oneAtATime{Watcher: r.Watch}
	places := placesOf(chosen)
	results := make([]*summary.Scenario, len(places))
	sum := func() summary.Run {
		s := summarize(r.Earlier, results)
		s.Seed, s.RunID, s.Versions, s.Command = r.Seed, filepath.Base(r.Dir), r.Launcher.Versions(), r.Again()
		s.Format = summary.Format
		s.Seconds += evidence.Seconds(r.Clock() - began)
		return s
	}
	save := func() {
		if r.Save != nil {
			r.Save(sum())
		}
	}
	var mu sync.Mutex // guards results
	ended := func(p place, result summary.Scenario) {
		mu.Lock()
		defer mu.Unlock()
		results[p.i] = &result
		r.Watch.Done(result)
		save()
	}
	var left []place
	for _, p := range places {
		if result, ok := finished(r.Earlier, p); ok {
			results[p.i] = &result
			r.Watch.Done(result)
		} else {
			left = append(left, p)
		}
	}
	save()
	r.runAll(ctx, left, func(p place, c cues) summary.Scenario {
		r.Watch.Begin(p.i+1, len(places), p.scenario, p.variant)
		return r.runVariant(ctx, p.scenario, p.variant, c)
	}, ended)
	return sum(), context.Cause(ctx)
}

// summarize puts the results into a summary, in their order and with the worst verdict. A nil
// result is a variant that was not started: the run is undecided.
func summarize(sum summary.Run, results []*summary.Scenario) summary.Run {
	sum.Verdict, sum.Left, sum.Scenarios = sum.Search.Worse(verify.Pass), 0, nil
	for _, result := range results {
		if result == nil {
			sum.Verdict = verify.Worse(sum.Verdict, verify.Undecided)
			sum.Left++
			continue
		}
		sum.Scenarios = append(sum.Scenarios, *result)
		sum.Verdict = verify.Worse(sum.Verdict, result.Verdict)
		if wasInterrupted(*result) {
			sum.Left++
		}
	}
	if len(results) == 0 {
		sum.Verdict = verify.Invalid
	}
	return sum
}

// runAll runs each variant when the queue lets it, and once more alone if it had no verdict beside others.
func (r *Runner) runAll(ctx context.Context, places []place, run func(place, cues) summary.Scenario, ended func(place, summary.Scenario)) {
	q := r.Queue
	if q == nil {
		q = queue.New(queue.Capacity{})
	}
	jobs := make([]queue.Job, len(places))
	for i, p := range places {
		jobs[i] = r.jobOf(p.scenario, p.variant)
	}
	var running sync.WaitGroup
	for i, ticket := range q.Add(jobs...) {
		p := places[i]
		running.Go(func() {
			if ticket.Wait(ctx) != nil {
				return
			}
			result := run(p, p.scenario.cuesFor(ticket))
			isRepeated := r.setAsideIfCrowded(&result, ticket)
			ended(p, result)
			ticket.Done()
			if !isRepeated {
				return
			}
			repeat := q.Add(jobs[i].Again())[0]
			if repeat.Wait(ctx) != nil {
				return
			}
			defer repeat.Done()
			again := run(p, cues{})
			again.First = result.First
			ended(p, again)
		})
	}
	cue(r.Queued)
	running.Wait()
}

type place struct {
	i        int
	scenario Scenario
	variant  Variant
}

func placesOf(chosen []Scenario) (places []place) {
	for _, s := range chosen {
		for _, v := range s.Variants {
			places = append(places, place{i: len(places), scenario: s, variant: v})
		}
	}
	return places
}

// oneAtATime serializes the calls of variants that run in parallel.
type oneAtATime struct {
	Watcher
	mu sync.Mutex
}

func (o *oneAtATime) Begin(i, n int, s Scenario, v Variant) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Watcher.Begin(i, n, s, v)
}

func (o *oneAtATime) Status(s Status) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Watcher.Status(s)
}

func (o *oneAtATime) Done(r summary.Scenario) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Watcher.Done(r)
}

// CheckDisabledFaults refuses the name of a fault that no chosen scenario has: a
// self-test with a typing error would be green.
func (r *Runner) CheckDisabledFaults(chosen []Scenario) error {
	known := map[string]bool{}
	for _, s := range chosen {
		for _, v := range s.Variants {
			for _, name := range s.For(v, r.Seed).FaultNames {
				known[name] = true
			}
		}
	}
	for _, name := range r.DisabledFaults {
		if !known[name] {
			return fmt.Errorf("no chosen scenario has a fault called %q; there are %s",
				name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
	return nil
}

// runVariant runs and evaluates one variant. It never panics: an error of the harness is the
// verdict harness-error.
func (r *Runner) runVariant(ctx context.Context, s Scenario, v Variant, c cues) summary.Scenario {
	began := r.Clock()
	x := &variantRun{
		runner: r, scenario: s, setup: s.For(v, r.Seed), variant: v, clock: r.Clock,
		dir: filepath.Join(r.Dir, variantFolder(s, v)), cues: c,
	}
	if why := x.unavailable(ctx); why != nil {
		return r.name(x, began, skipped(why))
	}
	return r.name(x, began, x.run(ctx))
}

// name completes a variant's result with what the runner knows of it.
func (r *Runner) name(x *variantRun, began int64, result summary.Scenario) summary.Scenario {
	s, v := x.scenario, x.variant
	result.Name, result.Title, result.Policy = s.Name, s.Title, v.Name()
	if result.Guarantee == "" {
		result.Guarantee = verify.Guarantee(*x.meta())
	}
	result.Seed, result.Seconds = x.seed(), evidence.Seconds(r.Clock()-began)
	result.Dir = filepath.Base(x.dir)
	result.Command = r.Again(s.Name + "/" + v.Name())
	return result
}

func harnessError(err error) verify.Finding {
	return verify.Finding{Invariant: "harness", Verdict: verify.HarnessError, Text: err.Error(), Limit: errors.Is(err, context.DeadlineExceeded)}
}
