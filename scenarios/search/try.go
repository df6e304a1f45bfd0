package search

import (
	"cmp"
	"context"
	"os"
	"slices"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// Try runs one schedule in dir, and returns nil if no check fails. Only if nothing else runs on the servers
// does a system that is not idle in time fail too. A run that does not fail keeps no evidence.
func (s *Search) Try(ctx context.Context, schedule runner.Schedule, dir string, alone bool) (*Found, error) {
	result, err := s.execute(ctx, schedule, dir, func() {})
	if err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, os.RemoveAll(dir)
	}
	level := lenient
	if alone {
		level = strict
	}
	t := trial{schedule: schedule, dir: dir}
	if failed, fails := asFailure(result, level); fails {
		return t.asFound(failed), nil
	}
	if reordered, hasError := asHarnessError(result); hasError && alone {
		return t.asFound(reordered), nil
	}
	return nil, os.RemoveAll(dir)
}

// Broken returns the schedule that ended the search with an error of the harness, also when it ran alone. Its
// cause may be the tested system: a service that does not start. It returns nil if there is none.
func (s *Search) Broken() *Found {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.harnessError
}

// Numbered is a schedule of a search, with its number from 1.
type Numbered struct {
	runner.Schedule
	Number int
}

// Likely returns the schedules with which a search begins, those first that are most like a scenario with one
// variant. It leaves out those that run alone.
func Likely(seed uint64, like runner.Scenario) (all []Numbered) {
	plan := Plan{Seed: seed, Monolith: like.Sample().System.Monolith, Planned: Coverage{}}
	for n := range len(groups) {
		if schedule := plan.Next(); !mustRunAlone(schedule) {
			all = append(all, Numbered{schedule, n + 1})
		}
	}
	slices.SortStableFunc(all, func(a, b Numbered) int { return cmp.Compare(likeness(b.Schedule, like), likeness(a.Schedule, like)) })
	return all
}

// likeness counts what a schedule has in common with a scenario: above all faults, then the variant.
func likeness(s runner.Schedule, like runner.Scenario) (points int) {
	has := s.Faults
	if s.Marketing > 0 {
		has = append(slices.Clone(has), runner.Scheduled{Name: "flood"})
	}
	for _, name := range like.Sample().FaultNames {
		want, _ := faults.Find(faults.BuiltIn, name)
		best := 0
		for _, f := range has {
			switch k := kind(f.Name); {
			case f.Name == name:
				best = 4
			case k.Effect == want.Effect && slices.Equal(k.Servers, want.Servers):
				best = max(best, 3)
			case slices.ContainsFunc(k.Servers, want.Breaks):
				best = max(best, 1)
			}
		}
		points += best
	}
	if s.Variant == like.Variants[0].Name() {
		points++
	}
	if s.HTTP() == like.Variants[0].HTTP {
		points += 2
	}
	return points
}
