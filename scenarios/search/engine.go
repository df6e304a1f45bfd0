package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// errFound ends a search.
var errFound = errors.New("a schedule fails")

// until draws schedules and runs them side by side, until one ends with an error or the time is over. draw
// gets their number from 1, and returns what runs the schedule, or nil to leave it out.
func until(ctx context.Context, end time.Time, parallel int, draw func(n int) func(context.Context) error) error {
	running, ctx := errgroup.WithContext(ctx)
	running.SetLimit(max(parallel, 1))
	for n := 1; time.Now().Before(end) && ctx.Err() == nil; n++ {
		if run := draw(n); run != nil {
			running.Go(func() error { return run(ctx) })
		}
	}
	if err := running.Wait(); !errors.Is(err, errFound) {
		return err
	}
	return nil
}

const (
	// votes is how often a smaller schedule is run: it counts if the check fails in most of the runs.
	votes, most = 3, 2
	// repeats is how often the reported schedule is run in all, if there is time.
	repeats = 10
)

// shrinker makes schedules of the type S smaller. R is the result of a run.
type shrinker[S fmt.Stringer, R any] struct {
	dir string
	// candidates are smaller schedules, those first that leave out most.
	candidates func(failing[S, R]) []S
	// run reports whether a schedule fails the check of the first one.
	run     func(ctx context.Context, schedule S, dir string) (result R, fails bool, err error)
	atOnce  func(f failing[S, R], schedule S) int
	seconds func(R) float64
}

// failing is a schedule that failed in so many runs, and the last of them.
type failing[S, R any] struct {
	schedule     S
	result       R
	dir          string
	failed, runs int
}

// reliability estimates the chance that another run fails, by Laplace's rule of succession: 9 of 10 is more than 1 of 1.
func (f failing[S, R]) reliability() float64 { return float64(f.failed+1) / float64(f.runs+2) }

// shrink goes on for as long as the same check fails. A quarter of limit is left to find out which of the
// schedules on the way fails most reliably.
func (s shrinker[S, R]) shrink(ctx context.Context, f failing[S, R], limit time.Duration, say func(string)) (failing[S, R], error) {
	end, n := time.Now().Add(limit), 0
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	shrinking, cancel := context.WithDeadline(ctx, end.Add(-limit/4))
	defer cancel()
	steps := []failing[S, R]{f}
	for smaller := true; smaller; {
		smaller = false
		// After a success it goes on from the same place in the new list.
		for i, all := 0, s.candidates(f); i < len(all) && shrinking.Err() == nil; {
			n++
			again, err := s.vote(shrinking, f, all[i], votes, most, filepath.Join(s.dir, fmt.Sprintf("smaller-%03d", n)))
			if err != nil {
				return f, err
			}
			if again.failed < most {
				i++
				continue
			}
			f, all, smaller = again, s.candidates(again), true
			steps = append(steps, f)
			say("still fails with " + f.schedule.String())
		}
	}
	return s.mostReliable(ctx, steps, end)
}

// mostReliable repeats the last of the steps, which is the smallest. While another one then seems more reliable, it
// repeats that one too. Every run of a schedule counts, including those that made it a step.
func (s shrinker[S, R]) mostReliable(ctx context.Context, steps []failing[S, R], end time.Time) (failing[S, R], error) {
	repeated := map[int]bool{}
	best := len(steps) - 1
	for !repeated[best] {
		repeated[best] = true
		f := &steps[best]
		runs := repeats - f.runs
		if seconds := s.seconds(f.result); seconds > 0 {
			runs = min(runs, s.atOnce(*f, f.schedule)*int(time.Until(end).Seconds()/seconds))
		}
		again, err := s.vote(ctx, *f, f.schedule, runs, runs, filepath.Join(s.dir, "repeated", fmt.Sprint("step-", best)))
		f.failed += again.failed
		f.runs += again.runs
		if err != nil {
			return *f, err
		}
		best = 0
		for i, step := range steps {
			if step.reliability() >= steps[best].reliability() {
				best = i
			}
		}
	}
	return steps[best], nil
}

// vote runs a schedule up to n times, and stops once the check has failed in enough runs, or has
// passed twice. It returns the last run that failed, and keeps the evidence of those only.
func (s shrinker[S, R]) vote(ctx context.Context, f failing[S, R], schedule S, n, enough int, dir string) (failing[S, R], error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running errgroup.Group
	running.SetLimit(s.atOnce(f, schedule))
	var mu sync.Mutex // guards found
	found := failing[S, R]{schedule: schedule}
	for i := range n {
		running.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			dir := filepath.Join(dir, fmt.Sprint(i+1))
			result, fails, err := s.run(ctx, schedule, dir)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				return err
			case ctx.Err() != nil:
				return os.RemoveAll(dir) // cut short
			}
			if found.runs++; fails {
				found.failed, found.result, found.dir = found.failed+1, result, dir
			} else {
				err = os.RemoveAll(dir)
			}
			if found.failed >= enough || found.runs-found.failed >= most {
				stop()
			}
			return err
		})
	}
	err := running.Wait()
	return found, err
}
