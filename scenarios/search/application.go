package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Subject is an application that runs schedules: an [apptest.Session].
type Subject interface {
	Run(ctx context.Context, s record.Schedule, dir string) (apptest.Tried, error)
	Keep(t *apptest.Tried, name, command string) error
	Conclude(kept ...apptest.Tried) result.Application
}

// Application is the search of an application that a mailproof.yaml describes.
type Application struct {
	Subject  Subject
	Menu     apptest.Menu
	Dir      string // of the subject's session
	Seed     uint64 // of the first schedule; the others count on from it
	Parallel int
	// Again is the command that runs the schedule of a file.
	Again func(path string) string
	// Say gets a line after each schedule, one call at a time.
	Say func(string)

	mu               sync.Mutex // guards what follows
	report           summary.Search
	tried            map[string]bool
	survived         int
	found, undecided *failing[record.Schedule, apptest.Tried]
	passed           *apptest.Tried // the only schedule
}

// Run runs drawn schedules until one fails or the time is over.
func (a *Application) Run(ctx context.Context, length time.Duration) error {
	end := time.Now().Add(length)
	return until(ctx, end, a.Parallel, func(n int) func(context.Context) error {
		return func(ctx context.Context) error {
			if n > 1 && time.Now().After(end) {
				return nil
			}
			dir := filepath.Join(a.Dir, fmt.Sprintf("%04d", n))
			t, err := a.one(ctx, DrawFor(a.Menu, a.Seed+uint64(n-1)), dir) //nolint:gosec // n is positive
			if t != nil && !errors.Is(err, errFound) {
				err = errors.Join(err, os.RemoveAll(dir))
			}
			return err
		}
	})
}

// Try runs one schedule, and keeps its evidence whatever the result is.
func (a *Application) Try(ctx context.Context, s record.Schedule, path string) error {
	t, err := a.one(ctx, s, filepath.Join(a.Dir, "schedule"))
	if t != nil && a.found == nil && a.undecided == nil {
		a.passed, err = t, a.Subject.Keep(t, "schedule", a.Again(path))
	}
	if errors.Is(err, errFound) {
		return nil
	}
	return err
}

// run returns no error for a run that was cut short.
func (a *Application) run(ctx context.Context, s record.Schedule, dir string) (apptest.Tried, error) {
	t, err := a.Subject.Run(ctx, s, dir)
	if ctx.Err() != nil {
		return t, nil
	}
	return t, err
}

// one runs a schedule and counts it. It keeps the first that fails, and the first without a verdict.
func (a *Application) one(ctx context.Context, s record.Schedule, dir string) (*apptest.Tried, error) {
	t, err := a.run(ctx, s, dir)
	switch {
	case err != nil:
		return nil, err
	case ctx.Err() != nil:
		return nil, os.RemoveAll(dir)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	struck := a.count(t, filepath.Base(dir))
	f := &failing[record.Schedule, apptest.Tried]{schedule: s, result: t, failed: 1, runs: 1}
	switch {
	case t.Result.Verdict == verify.Fail && a.found == nil:
		a.found = f
		a.Say(fmt.Sprintf("%s with %s", cmp.Or(strings.Join(t.Broken, ", "), "a failure"), s))
		return nil, cmp.Or(a.keep(f, "found"), errFound)
	case t.Result.Verdict == verify.Fail:
	case t.Result.Verdict == verify.Pass:
		a.survived += struck
	case struck == 0:
		a.report.Idle++
	default:
		if a.report.Undecided++; a.undecided == nil {
			a.undecided, err = f, a.keep(f, "undecided")
			a.Say(fmt.Sprintf("%s with %s", t.Result.Verdict, s))
		}
	}
	a.Say(fmt.Sprintf("%d schedules, %d emails, %d faults", a.report.Schedules, a.report.Emails, a.report.Faults))
	return &t, err
}

// count returns how many faults took effect.
func (a *Application) count(t apptest.Tried, name string) (struck int) {
	if a.tried == nil {
		a.tried = map[string]bool{}
	}
	for _, chain := range t.Chains {
		for _, f := range chain.Faults {
			a.tried[f.Name], struck = true, struck+1
		}
	}
	r := &a.report
	r.Schedules, r.Emails, r.Faults = r.Schedules+1, r.Emails+t.Result.Arrived, r.Faults+struck
	if why := t.Result.Alone; why != "" {
		r.Repeated = append(r.Repeated, summary.Repeated{Schedule: name, First: verify.Finding{Verdict: verify.Undecided, Text: why}, Alone: t.Result.Verdict})
	}
	return struck
}

// keep saves a schedule and its evidence in a folder of this name.
func (a *Application) keep(f *failing[record.Schedule, apptest.Tried], name string) error {
	path := filepath.Join(a.Dir, name, FileName)
	if err := a.Subject.Keep(&f.result, name, a.Again(path)); err != nil {
		return err
	}
	return writeJSON(path, f.schedule)
}

// Shrink makes the schedule that has failed smaller, if there is one: see [Search.Shrink].
func (a *Application) Shrink(ctx context.Context, limit time.Duration) error {
	if a.found == nil {
		return nil
	}
	check := a.found.result.Broken
	passed := map[string]int{} // guarded by a.mu
	s := shrinker[record.Schedule, apptest.Tried]{
		dir: a.Dir,
		candidates: func(f failing[record.Schedule, apptest.Tried]) []record.Schedule {
			return slices.DeleteFunc(smallerFor(f), func(s record.Schedule) bool { return passed[s.String()] >= most })
		},
		run: func(ctx context.Context, s record.Schedule, dir string) (apptest.Tried, bool, error) {
			t, err := a.run(ctx, s, dir)
			fails := t.Result.Verdict == verify.Fail && (len(check) == 0 || slices.Contains(t.Broken, check[0]))
			a.mu.Lock()
			defer a.mu.Unlock()
			if !fails && ctx.Err() == nil {
				passed[s.String()]++
			}
			return t, fails, err
		},
		atOnce:  func(failing[record.Schedule, apptest.Tried], record.Schedule) int { return max(1, a.Parallel) },
		seconds: func(t apptest.Tried) float64 { return t.Result.Seconds },
	}
	f, err := s.shrink(ctx, *a.found, limit, a.Say)
	a.found = &f
	return errors.Join(err, a.keep(a.found, "found"))
}

// Report returns what the search has done so far. It shows the schedule that failed, or else one without a verdict.
func (a *Application) Report() result.Application {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.report
	r.Tried, r.NotTried = append([]string{}, slices.Sorted(maps.Keys(a.tried))...), []string{}
	for _, k := range a.Menu.Faults {
		if !a.tried[k.Name] {
			r.NotTried = append(r.NotTried, k.Name)
		}
	}
	var res result.Application
	switch f := cmp.Or(a.found, a.undecided); {
	case f != nil:
		res = a.Subject.Conclude(f.result)
		r.Story = f.schedule.String()
		r.Command = res.Faults[len(res.Faults)-1].Command
		if a.found != nil {
			r.Story += fmt.Sprintf(": fails in %d of %d runs", f.failed, f.runs)
		}
	case a.passed != nil:
		res = a.Subject.Conclude(*a.passed)
	default:
		res = a.Subject.Conclude()
		if a.survived == 0 && res.Verdict == verify.Pass {
			res.Verdict, r.Reason = verify.Undecided, "no schedule with a fault was decided"
		}
	}
	r.Verdict = res.Verdict
	res.Search = &r
	res.NotTested = append(res.NotTested, a.untested(r.NotTried)...)
	return res
}

// untested names the faults that have had no effect, and those that no schedule can have.
func (a *Application) untested(notTried []string) (all []string) {
	if a.found != nil || a.passed != nil {
		return nil
	}
	if len(notTried) > 0 {
		all = append(all, strings.Join(notTried, ", ")+" (not chosen, or without effect)")
	}
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(a.Menu.LeftOut)) {
		names[a.Menu.LeftOut[name]] = append(names[a.Menu.LeftOut[name]], name)
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		all = append(all, fmt.Sprintf("%s (%s)", strings.Join(names[why], ", "), why))
	}
	return all
}
