package trial

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// mostEnds is how often a process may end with an error before it counts as broken.
const mostEnds = 3

// settler ends a trial: it waits for the emails, and moves the clock to bring them forward.
type settler struct {
	plan     *Plan
	system   *application.System
	rec      *recorder
	arrivals *arrivals
	queries  *queries
	clock    *clock
	opener   *opener
}

// settle returns when the emails have arrived and then nothing has happened for a while, or when
// the time is up. [pace.Pace] decides that; this is what it sees and does.
func (s *settler) settle(ctx context.Context) error {
	if err := s.queries.readExpect(ctx); err != nil {
		return err
	}
	p := pace.New(s.plan.Model, s.plan.how, s.plan.Learned.Clock, evidence.Now(), s.history())
	var (
		seen    facts.View
		totals  any
		asked   int64 // when the application was last asked
		watched int64 // since when the activity of the processes is noted
		failed  error // how the commands did the last time: the process that they ask may have been killed
	)
	for sleep.For(ctx, glance) {
		if now := [2]any{s.system.Mail.SMTP.Totals(), s.system.Mail.Resend.Totals()}; totals != now || seen.Busy {
			totals = now
			seen = s.arrivals.view()
		}
		if now := evidence.Now(); p.Calm(seen, now) && time.Duration(now-asked) > time.Second {
			failed = s.ask(ctx, asked < max(seen.Active, p.Began))
			if s.plan.learning() {
				if err := cmp.Or(failed, s.plan.unlessPlainer(s.system, s.fails())); err != nil {
					return err
				}
			}
			asked = evidence.Now()
			seen = s.arrivals.view()
		}
		now := evidence.Now()
		seen.Asked = asked > seen.Active && failed == nil
		if seen.Missing && p.Calm(seen, now) && watched <= seen.Active {
			s.system.Activity.Start()
			watched = now
		}
		s.plan.Progress(p.Status(seen, now))
		before := *p
		next := p.Next(seen, now)
		// Without a fault, emails are opened last, so that those which follow from it can be told apart.
		calmAfterFault := !s.plan.learning() && seen.Asked && p.Calm(seen, now)
		if next != (pace.Move{}) || calmAfterFault {
			if opened, err := s.opener.openNew(ctx); err != nil {
				return err
			} else if opened { // the application gets as long to act on that as on a step
				before.Stepped = evidence.Now()
				*p = before
				continue
			}
		}
		switch {
		case next.End:
			return cmp.Or(failed, s.readExpectAfterSteps(ctx))
		case next.Ahead > 0:
			if next.Sweep {
				s.rec.update(func(r *facts.Record) { r.Swept = cmp.Or(r.Swept, now) })
			}
			if err := s.clock.step(next.Ahead); err != nil {
				return err
			}
			if seen.Missing && p.AwaitsScheduler {
				s.system.Activity.Start() // to see who sleeps through this step
			}
		}
	}
	return context.Cause(ctx)
}

// history is what the run has been through.
func (s *settler) history() pace.History {
	killed := slices.ContainsFunc(s.system.Supervisor.Events(), func(e application.Event) bool {
		return e.What == application.Killed && !slices.Contains(s.plan.File.Services, e.Process)
	})
	terminated := slices.ContainsFunc(s.system.Supervisor.Events(), func(e application.Event) bool { return e.What == application.Terminated })
	r := s.rec.snapshot()
	return pace.History{
		Start: s.plan.withinOrStart(), Stand: s.plan.Stand, Killed: killed, Terminated: terminated,
		Outage: r.LongOutage, BehindDead: r.Dead != nil && r.Dead.Good != "",
	}
}

// ask finds out what the application says and runs. news is true if something has happened since the last time.
func (s *settler) ask(ctx context.Context, news bool) error {
	if news {
		s.clock.lookAtPrograms()
		if s.rec.snapshot().Swept == 0 {
			if err := s.queries.readExpect(ctx); err != nil {
				return err
			}
		}
	}
	if s.rec.snapshot().Swept > 0 {
		return nil
	}
	if err := s.queries.readHandedOver(ctx); err != nil {
		return err
	}
	return s.queries.readPending(ctx)
}

// readExpectAfterSteps also learns of an order that was stored late.
func (s *settler) readExpectAfterSteps(ctx context.Context) error {
	if s.plan.learning() {
		return nil
	}
	return s.queries.readExpect(ctx)
}

// fails returns an error for a process that ends with an error again and again, although nothing
// was broken yet.
func (s *settler) fails() error {
	if s.rec.snapshot().Swept > 0 {
		return nil
	}
	ends := map[string]int{}
	for _, e := range s.system.Supervisor.Events() {
		if strings.HasPrefix(e.What, application.Ended) {
			ends[e.Process]++
		}
	}
	for _, p := range s.system.Supervisor.Processes() {
		if ends[p.Name()] >= mostEnds {
			return fmt.Errorf("a process ends with an error again and again: %s", p.Said())
		}
	}
	return nil
}
