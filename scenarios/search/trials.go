package search

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// round says which run of a schedule a [trial] is.
type round int

const (
	firstRound round = iota
	// repeatRound follows a first round that was undecided. It runs alone, so no other schedule can have slowed it,
	// and a time limit that it misses is a failure.
	repeatRound
)

func (r round) strictness() strictness {
	if r == repeatRound {
		return strict
	}
	return lenient
}

// trial is one run of a schedule.
type trial struct {
	schedule runner.Schedule
	dir      string
	round    round
	// reason is the finding that left the first round undecided. Only a repeat has it.
	reason verify.Finding
}

// repeatSuffix ends the name of a repeat's folder.
const repeatSuffix = "-again"

func (t trial) repeat(first summary.Scenario) trial {
	return trial{schedule: t.schedule, dir: t.dir + repeatSuffix, round: repeatRound, reason: first.Findings[0]}
}

func (t trial) evidenceDir(result summary.Scenario) string { return filepath.Join(t.dir, result.Dir) }

func (t trial) asFound(result summary.Scenario) *Found {
	return &Found{Schedule: t.schedule, Result: result, Dir: t.evidenceDir(result), Failed: 1, Runs: 1}
}

// mustRunAlone reports a schedule that needs the servers for itself. Tickets are on time beside a full flood, but
// not beside other schedules too.
func mustRunAlone(s runner.Schedule) bool {
	return s.Marketing >= fullFlood || s.WholeCampaign || s.Faults.Exclusive()
}

func (s *Search) trialDir(number int) string {
	return filepath.Join(s.Dir, fmt.Sprintf("%04d", number))
}

// trialPool runs trials, each when the queue lets it.
type trialPool struct {
	search  *Search
	queue   *queue.Queue
	running errgroup.Group
	stop    context.CancelFunc // ends all trials
}

// runTrials runs the required schedules, and then those of the plan until end. Its error ends the search, and is
// errFound if a schedule fails.
func (s *Search) runTrials(ctx context.Context, required []runner.Schedule, plan *Plan, end time.Time) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pool := &trialPool{search: s, queue: s.Queue, stop: stop}
	if pool.queue == nil {
		pool.queue = queue.New(queue.Capacity{Jobs: s.Parallel})
	}
	jobs := make([]queue.Job, len(required))
	for i, schedule := range required {
		jobs[i] = s.jobOf(schedule, queue.Ordinary)
	}
	for i, ticket := range pool.queue.Add(jobs...) {
		pool.runInTurn(ctx, trial{schedule: required[i], dir: s.trialDir(i + 1)}, ticket)
	}
	pool.drawUntil(ctx, plan, len(required)+1, end)
	return pool.running.Wait()
}

// drawUntil starts one schedule after the other until end, and numbers them from first.
func (p *trialPool) drawUntil(ctx context.Context, plan *Plan, first int, end time.Time) {
	drawing, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for number := first; drawing.Err() == nil; number++ {
		t := trial{schedule: plan.Next(), dir: p.search.trialDir(number)}
		if t.schedule.Marketing == fullFlood && time.Until(end) < floodTakes {
			continue
		}
		ticket := p.queue.Add(p.search.jobOf(t.schedule, queue.Spare))[0]
		if ticket.Wait(drawing) == nil {
			p.running.Go(func() error { return p.run(ctx, t, ticket) })
		}
	}
}

func (p *trialPool) runInTurn(ctx context.Context, t trial, ticket *queue.Ticket) {
	p.running.Go(func() error {
		if ticket.Wait(ctx) != nil {
			return nil // the search was interrupted, or a trial has ended it
		}
		return p.run(ctx, t, ticket)
	})
}

// run runs a trial whose turn has come.
func (p *trialPool) run(ctx context.Context, t trial, ticket *queue.Ticket) error {
	defer ticket.Done()
	err := p.runAndRecord(ctx, t, ticket)
	if err != nil {
		p.stop() // before its place is free, so that no further trial starts
	}
	return err
}

func (p *trialPool) runAndRecord(ctx context.Context, t trial, ticket *queue.Ticket) error {
	defer p.search.showRunning(t)()
	result, err := p.search.execute(ctx, t.schedule, t.dir, ticket.LoadEnded)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return os.RemoveAll(t.dir)
	}
	judged := judgeRun(result, t.round.strictness())
	if err := p.search.record(t, judged); err != nil {
		return err
	}
	if judged.outcome == runUndecided && t.round == firstRound {
		job := p.search.jobOf(t.schedule, queue.Repeat).Again()
		if result.Verdict == verify.HarnessError { // the servers may be broken, so no other schedule starts before it
			job.Rank = queue.First
		}
		p.runInTurn(ctx, t.repeat(result), p.queue.Add(job)[0])
	}
	return nil
}
