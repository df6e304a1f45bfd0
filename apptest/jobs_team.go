package apptest

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

// team is the runners of a fault whose services have a run each. Each member counts as a job.
type team struct {
	config   Config
	services []string
	members  []runner
}

// countRuns is how many jobs some faults can keep busy.
func (s *schedule) countRuns(faults []Fault) (n int) {
	for _, f := range faults {
		n += max(1, len(s.servicesOf(f, s.learned)))
	}
	return n
}

// takeFor returns a runner for a fault that may use so many jobs.
func (s *schedule) takeFor(f Fault, freeJobs int, pool *runners) (runner, error) {
	t := &team{config: s.Config, services: s.servicesOf(f, s.learned)}
	size := min(len(t.services), freeJobs)
	if size < 2 {
		return pool.take()
	}
	for range size {
		member, err := pool.take()
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
		t.members = append(t.members, member)
	}
	return t, nil
}

// membersOf is the runner itself, unless it is a team.
func membersOf(r runner) []runner {
	if t, isTeam := r.(*team); isTeam {
		return t.members
	}
	return []runner{r}
}

func jobsInUse(running map[string]*attempt) (n int) {
	for _, a := range running {
		n += len(membersOf(a.runner))
	}
	return n
}

// do deals the services out to the members.
func (t *team) do(ctx context.Context, whole task, progress func(string)) outcome {
	runs := make([]record.Record, len(t.services))
	var all errgroup.Group
	for first, member := range t.members {
		all.Go(func() error {
			for i := first; i < len(runs); i += len(t.members) {
				part := whole
				part.Service = t.services[i]
				o := member.do(ctx, part, progress)
				if o.err != nil {
					return o.err
				}
				runs[i] = o.Record
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return outcome{err: err}
	}
	r, err := t.config.saveTogether(whole.Learned, runs)
	return outcome{Record: r, err: err}
}

func (t *team) close() error { return errors.Join(facts.Map(t.members, runner.close)...) }
