//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/cmd/mailproof/internal/changes"
	"mailproof/cmd/mailproof/internal/ran"
	"mailproof/harness/mutants"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios/search"
)

// defect is what a search must find: a planted defect, or a drawn change.
type defect struct {
	mutants.Mutant                 // of a drawn change, only Name and Title
	scenario       runner.Scenario // of a planted defect
	change         *changes.Change // nil for a planted defect
	root           string          // of the source
	monolith       bool            // the search begins on monolithd
}

func plantedDefects(chosen []mutants.Mutant) (all []defect, err error) {
	for _, m := range chosen {
		s, err := scenarioOf(m)
		if err != nil {
			return nil, err
		}
		all = append(all, defect{Mutant: m, scenario: s, root: ".", monolith: s.Sample().System.Monolith})
	}
	return all, nil
}

func drawnDefects(ctx context.Context, f mutantsFlags) (all []defect, err error) {
	name := func(i int) string { return fmt.Sprintf("change-%02d", i+1) }
	for i := range f.draw {
		all = append(all, defect{Mutant: mutants.Mutant{Name: name(i)}})
	}
	for _, only := range f.only {
		if !slices.ContainsFunc(all, func(d defect) bool { return d.Name == only }) {
			return nil, usage(fmt.Errorf("no random change is called %q; they are %s to %s", only, name(0), name(f.draw-1)))
		}
	}
	source, err := ran.List(ctx, f.target != monolith, f.target != pipeline)
	if err != nil {
		return nil, err
	}
	drawn, err := changes.Draw(ctx, source, f.seed, f.draw)
	if err != nil {
		return nil, err
	}
	for i, c := range drawn {
		all[i].Title, all[i].change, all[i].root, all[i].monolith = c.String(), &c, source.Root, !c.File.Pipeline
	}
	return slices.DeleteFunc(all, func(d defect) bool { return len(f.only) > 0 && !slices.Contains(f.only, d.Name) }), nil
}

// searcher searches for defects on servers that all of them share.
type searcher struct {
	flags mutantsFlags
	infra *runner.InfraLauncher

	mu      sync.Mutex // guards what follows
	out     io.Writer
	results searchResults // in the order of the defects
}

// searchAll searches for each defect until a schedule fails or its time is over.
func searchAll(ctx context.Context, binary string, f mutantsFlags, all []defect, out io.Writer) error {
	s := searcher{flags: f, out: out, results: make(searchResults, len(all))}
	for i, d := range all {
		if f.resume {
			s.results[i] = finishedSearch(f, d)
		}
	}
	err := s.run(ctx, all)
	if ctx.Err() != nil {
		_, _ = fmt.Fprintf(out, "\nresume with: %s --resume\n", f.again(binary, f.only...))
		return context.Cause(ctx)
	}
	if err := errors.Join(err, s.results.save(f)); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "\n%s\nsummary: %s\n", s.results.conclusion(), filepath.Join(f.out, summaryName))
	if v := s.results.verdict(); v != verify.Pass {
		return verdictError{v}
	}
	return nil
}

func (s *searcher) run(ctx context.Context, all []defect) (err error) {
	needed, brokers := false, false
	for i, d := range all {
		if s.results[i] == nil {
			needed, brokers = true, brokers || !d.monolith
		}
	}
	if !needed {
		return nil
	}
	if s.infra, err = startServers(ctx, s.flags, !brokers, s.out); err != nil {
		return err
	}
	show := newProgress(s.out, nil).watch(ctx, s.flags.verbose)
	show.step("building the mutants and searching for them")
	s.out = show
	if s.flags.quick {
		err = s.each(ctx, all, search.AtOnce(), s.tryLikely)
	}
	// A search runs several schedules at a time.
	return errors.Join(err, s.each(ctx, all, 1, s.searchFor), show.stopServers(ctx, s.infra))
}

// look fills in the result of one defect, whose run has the folder dir. It may leave the verdict empty.
type look func(ctx context.Context, d defect, dir string, r *searchResult) error

// each looks for the defects that have no result yet. An error goes into the result, so the next defect still runs.
func (s *searcher) each(ctx context.Context, all []defect, atOnce int, find look) error {
	var running errgroup.Group
	running.SetLimit(atOnce)
	for i, d := range all {
		running.Go(func() error {
			if s.results[i] != nil || ctx.Err() != nil {
				return nil
			}
			dir, err := newRunDir(filepath.Join(s.flags.out, d.Name), s.flags.seed)
			if err != nil {
				return err
			}
			r := newSearchResult(s.flags, d)
			if err := find(ctx, d, dir, r); err != nil {
				r.Result, r.Verdict, r.Text = notPlanted, verify.HarnessError, err.Error()
			}
			if ctx.Err() != nil || r.Verdict == "" {
				return os.RemoveAll(dir)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.results[i] = r
			_, _ = fmt.Fprint(s.out, r.text())
			return errors.Join(r.save(dir), s.results.save(s.flags))
		})
	}
	return running.Wait()
}

// likelySchedules is how many schedules --quick tries before the search.
const likelySchedules = 3

// tryLikely runs those of the search's first schedules that are most like the defect's scenario, one at a time.
func (s *searcher) tryLikely(ctx context.Context, d defect, dir string, r *searchResult) error {
	return s.planted(ctx, d, dir, r, func(on *search.Search) error {
		likely := search.Likely(s.flags.seed, d.scenario)
		for _, schedule := range likely[:min(likelySchedules, len(likely))] {
			began := time.Now()
			found, err := on.Try(ctx, schedule.Schedule, filepath.Join(dir, fmt.Sprintf("%04d", schedule.Number)), false)
			if r.Seconds += time.Since(began).Seconds(); found != nil {
				r.Quick = true
				return s.found(ctx, on, found, dir, r)
			}
			if err != nil || ctx.Err() != nil {
				return err
			}
		}
		return nil
	})
}

// searchFor runs the search. A change that the pipeline never ran gets another search on monolithd, if that has its file.
func (s *searcher) searchFor(ctx context.Context, d defect, dir string, r *searchResult) error {
	run := func(on *search.Search) error {
		began := time.Now()
		found, err := on.Run(ctx, s.flags.search)
		r.Seconds += time.Since(began).Seconds()
		if found == nil && d.change != nil {
			found = on.Broken()
		}
		if found != nil && ctx.Err() == nil {
			return s.found(ctx, on, found, dir, r)
		}
		r.notFound(on.Report(), err)
		return nil
	}
	err := s.planted(ctx, d, dir, r, run)
	if err != nil || d.change == nil || r.Result != survived || r.Ran || d.monolith || !d.change.File.Monolith {
		return err
	}
	d.monolith = true
	return s.planted(ctx, d, filepath.Join(dir, monolith), r, run)
}

// planted builds the system with the defect, and gives use a search of it.
func (s *searcher) planted(ctx context.Context, d defect, dir string, r *searchResult, use func(*search.Search) error) error {
	work, err := os.MkdirTemp("", "mailproof-mutant-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	cfg := runner.InfraConfig{Monolith: d.monolith, Env: envOf(d.Mutant), Progress: func(string, string) {}}
	var build ran.Build
	if d.change == nil {
		cfg.Overlay, err = d.Overlay(d.root, work)
	} else if build, err = d.change.Build(d.root, work); err == nil {
		cfg.Overlay, cfg.Env = build.Overlay, []string{build.Env()}
	}
	if err != nil {
		return err
	}
	infra, err := s.infra.WithSystem(ctx, cfg)
	if err != nil {
		return fmt.Errorf("with its defect: %w", err)
	}
	on := search.New(infra)
	on.Dir = dir
	on.Seed = s.flags.seed
	on.Monolith = d.monolith
	on.Coverage, on.CoverageFile = search.Coverage{}, filepath.Join(dir, "coverage.json")
	err = errors.Join(use(on), stopInfra(ctx, infra))
	if d.change != nil {
		counters, reading := build.Counters()
		r.needed(slices.Contains(counters, 1))
		err = errors.Join(err, reading)
	}
	return err
}

// found records the schedule that fails. Nobody knows that a drawn change is a defect, so it counts only if the
// unchanged system does not fail that schedule by the same check.
func (s *searcher) found(ctx context.Context, on *search.Search, found *search.Found, dir string, r *searchResult) error {
	result := found.Result
	result.Dir, _ = filepath.Rel(dir, found.Dir) // both lie in the run's folder
	r.Result, r.Verdict, r.Check = caught, verify.Pass, found.Check()
	r.Text = strings.TrimSpace(result.Findings[0].Key + " " + result.Findings[0].Text)
	r.Schedule = strings.TrimSuffix(filepath.Dir(result.Dir), "-again")
	if r.Diff != "" {
		control, err := search.New(s.infra).Try(ctx, found.Schedule, filepath.Join(dir, "unchanged"), true)
		if err != nil {
			return err
		}
		if control != nil && slices.ContainsFunc(control.Result.Findings, func(f verify.Finding) bool { return f.Invariant == r.Check }) {
			r.Result, r.Verdict = failsUnchanged, verify.Invalid
		}
	}
	if s.flags.shrink > 0 {
		timeline, err := shrink(ctx, on, found, s.flags.shrink, func(text string) { _, _ = fmt.Fprintln(s.out, text) })
		if _, _ = fmt.Fprint(s.out, timeline); err != nil {
			return err
		}
	}
	return reports.Write(dir, summary.Run{
		Format: summary.Format, RunID: filepath.Base(dir), Seed: s.flags.seed, Versions: s.infra.Versions(),
		Verdict: result.Verdict, Seconds: r.Seconds, Scenarios: []summary.Scenario{result},
	})
}
