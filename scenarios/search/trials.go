package search

import (
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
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
	// latestStart is the end of the search's time. It is zero for a trial that runs in any case.
	latestStart time.Time
	// reason is the finding that left the first round undecided, and firstVerdict that round's verdict. Only a repeat
	// has them.
	reason       verify.Finding
	firstVerdict verify.Verdict
}

// repeatSuffix ends the name of a repeat's folder.
const repeatSuffix = "-again"

func (t trial) repeat(first summary.Scenario) trial {
	return trial{schedule: t.schedule, dir: t.dir + repeatSuffix, round: repeatRound, reason: first.Findings[0], firstVerdict: first.Verdict}
}

func (t trial) isTooLate() bool { return !t.latestStart.IsZero() && !time.Now().Before(t.latestStart) }

func (t trial) evidenceDir(result summary.Scenario) string { return filepath.Join(t.dir, result.Dir) }

func (t trial) asFound(result summary.Scenario) *Found {
	return &Found{Schedule: t.schedule, Result: result, Dir: t.evidenceDir(result), Failed: 1, Runs: 1}
}

// mustRunAlone reports a schedule that needs the servers for itself. Tickets are on time beside a full flood, but
// not beside other schedules too.
func mustRunAlone(s runner.Schedule) bool {
	return s.Marketing >= fullFlood || s.WholeCampaign || s.Exclusive()
}

func (s *Search) trialDir(number int) string {
	return filepath.Join(s.Dir, fmt.Sprintf("%04d", number))
}

// groupTrials yields a trial for each schedule. It leaves their repeats to the next stage, because all others must end
// before a repeat starts. Only after an error of the harness do they come at once: the servers may be broken.
func (s *Search) groupTrials(schedules []runner.Schedule) iter.Seq[trial] {
	return func(yield func(trial) bool) {
		for i, schedule := range schedules {
			var next []trial
			if s.hasHarnessErrorToRepeat() {
				next = s.takeRepeats()
			}
			next = append(next, trial{schedule: schedule, dir: s.trialDir(i + 1)})
			if !yieldAll(next, yield) {
				return
			}
		}
	}
}

// timedTrials draws schedules until end, and numbers them from first. A repeat comes before the next one.
func (s *Search) timedTrials(plan *Plan, first int, end time.Time) iter.Seq[trial] {
	return func(yield func(trial) bool) {
		for number := first; time.Now().Before(end); number++ {
			next := s.takeRepeats()
			schedule := plan.Next()
			if schedule.Marketing != fullFlood || time.Until(end) >= floodTakes {
				next = append(next, trial{schedule: schedule, dir: s.trialDir(number), latestStart: end})
			}
			if !yieldAll(next, yield) {
				return
			}
		}
	}
}

// repeatTrials yields the repeats that are left.
func (s *Search) repeatTrials(yield func(trial) bool) { yieldAll(s.takeRepeats(), yield) }

func yieldAll(trials []trial, yield func(trial) bool) (wantsMore bool) {
	for _, t := range trials {
		if !yield(t) {
			return false
		}
	}
	return true
}

func (s *Search) takeRepeats() []trial {
	s.mu.Lock()
	defer s.mu.Unlock()
	repeats := s.repeats
	s.repeats = nil
	return repeats
}

func (s *Search) hasHarnessErrorToRepeat() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.repeats, func(t trial) bool { return t.firstVerdict == verify.HarnessError })
}

// runTrials starts the trials in their order, each when the machine has room for it, and waits for all. Its error ends
// the search, and is errFound if a schedule fails.
func (s *Search) runTrials(ctx context.Context, trials iter.Seq[trial]) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running errgroup.Group
	machine := newMachine(s.Parallel)
	var nextStart time.Time
	for t := range trials {
		share, err := machine.reserve(ctx, t.round == repeatRound || mustRunAlone(t.schedule))
		if err != nil {
			break // the search was interrupted, or a trial has ended it
		}
		sleep.For(ctx, time.Until(nextStart))
		nextStart = time.Now().Add(s.Apart)
		if t.isTooLate() || ctx.Err() != nil {
			share.release()
			break
		}
		running.Go(func() error {
			defer share.release()
			err := s.runTrial(ctx, t, share)
			if err != nil {
				stop() // before the share is released, so that no further trial starts
			}
			return err
		})
	}
	return running.Wait()
}

// runTrial runs the schedule and records the result. Others may start while a first round waits, but not while a repeat does.
func (s *Search) runTrial(ctx context.Context, t trial, share *share) error {
	onWaiting := func() {}
	if t.round == firstRound {
		onWaiting = share.reduceToWaiting
	}
	result, err := s.execute(ctx, t.schedule, t.dir, onWaiting)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return os.RemoveAll(t.dir)
	}
	return s.record(t, judgeRun(result, t.round.strictness()))
}
