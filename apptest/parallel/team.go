package parallel

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"mailproof/apptest/experiment"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// team is the runners of a fault whose services have a run each. Each member counts as a job.
type team struct {
	config   trial.Config
	services []string
	members  []Runner
}

// MembersOf is the runner itself, unless it is a team.
func MembersOf(r Runner) []Runner {
	if t, isTeam := r.(*team); isTeam {
		return t.members
	}
	return []Runner{r}
}

// Do deals the services out to the members.
func (t *team) Do(ctx context.Context, whole Task, progress func(string)) Outcome {
	runs := make([]record.Record, len(t.services))
	var all errgroup.Group
	for first, member := range t.members {
		all.Go(func() error {
			for i := first; i < len(runs); i += len(t.members) {
				part := whole
				part.Service = t.services[i]
				o := member.Do(ctx, part, progress)
				if o.Err != nil {
					return o.Err
				}
				runs[i] = o.Record
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return Outcome{Err: err}
	}
	r, err := experiment.SaveTogether(t.config, whole.Learned, runs)
	return Outcome{Record: r, Err: err}
}

func (t *team) Close() error { return errors.Join(facts.Map(t.members, Runner.Close)...) }
