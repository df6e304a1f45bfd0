package trial

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// glance is the time between two looks at a run.
const glance = 100 * time.Millisecond

// settle returns when the emails have arrived and then nothing has happened for a while, or when
// the time is up. [pace.Pace] decides that; this is what it sees and does.
func (t *trial) settle(ctx context.Context) error {
	if err := t.readExpect(ctx); err != nil {
		return err
	}
	p := pace.New(t.tester.Model, t.how, t.tester.Learned.Clock, evidence.Now(), t.history())
	var (
		seen    facts.View
		totals  any
		asked   int64 // when the application was last asked
		watched int64 // since when the activity of the processes is noted
		failed  error // how the commands did the last time: the process that they ask may have been killed
	)
	for sleep.For(ctx, glance) {
		if now := [2]any{t.SMTP.Totals(), t.Resend.Totals()}; totals != now || seen.Busy {
			totals, seen = now, t.view()
		}
		if now := evidence.Now(); p.Calm(seen, now) && time.Duration(now-asked) > time.Second {
			if failed = t.ask(ctx, asked < max(seen.Active, p.Began)); t.how == pace.Learning {
				if err := cmp.Or(failed, t.tester.unlessPlainer(t.System, t.how, t.fails())); err != nil {
					return err
				}
			}
			asked, seen = evidence.Now(), t.view()
		}
		now := evidence.Now()
		seen.Asked = asked > seen.Active && failed == nil
		if seen.Missing && p.Calm(seen, now) && watched <= seen.Active {
			t.WatchActivity()
			watched = now
		}
		t.tester.Progress(p.Status(seen, now))
		before := *p
		next := p.Next(seen, now)
		// Without a fault, emails are opened last, so that those which follow from it can be told apart.
		if next != (pace.Move{}) || t.how != pace.Learning && seen.Asked && p.Calm(seen, now) {
			if opened, err := t.openNew(ctx); err != nil {
				return err
			} else if opened { // the application gets as long to act on that as on a step
				before.Stepped = evidence.Now()
				*p = before
				continue
			}
		}
		switch {
		case next.End:
			return cmp.Or(failed, t.readExpectAfterSteps(ctx))
		case next.Ahead > 0:
			if next.Sweep {
				t.update(func(r *facts.Record) { r.Swept = cmp.Or(r.Swept, now) })
			}
			if err := t.step(next.Ahead); err != nil {
				return err
			}
			if seen.Missing && p.AwaitsScheduler {
				t.WatchActivity() // to see who sleeps through this step
			}
		}
	}
	return context.Cause(ctx)
}

// schedulerSlept reports whether a process that may bring back what pending counts has not woken up since the last
// step. That is any which neither serves a port nor sends: those two may just be waiting for work.
func (t *trial) schedulerSlept(r *facts.Record) bool {
	if len(r.Steps) == 0 || t.tester.Model.WithinWritten || t.tester.Model.Read(r).PendingJobs() <= 0 {
		return false
	}
	programs := map[string]application.Program{}
	for _, p := range t.Processes() {
		programs[p.Name()] = p.Program
	}
	return slices.ContainsFunc(r.Activities, func(a application.Activity) bool {
		own := programs[a.Process]
		sends := slices.ContainsFunc(r.Connections, func(c application.Connection) bool { return programs[c.Process].Run == own.Run })
		return a.Asleep && own.Ready == "" && !sends
	})
}

// history is what the run has been through.
func (t *trial) history() pace.History {
	killed := slices.ContainsFunc(t.Events(), func(e application.Event) bool {
		return e.What == application.Killed && !slices.Contains(t.tester.File.Services, e.Process)
	})
	terminated := slices.ContainsFunc(t.Events(), func(e application.Event) bool { return e.What == application.Terminated })
	return pace.History{
		Start: t.tester.withinOrStart(), Stand: t.tester.Stand, Killed: killed, Terminated: terminated,
		Outage: t.record.LongOutage, BehindDead: t.record.Dead != nil && t.record.Dead.Good != "",
	}
}

// readExpectAfterSteps also learns of an order that was stored late.
func (t *trial) readExpectAfterSteps(ctx context.Context) error {
	if t.how == pace.Learning {
		return nil
	}
	return t.readExpect(ctx)
}

// ask finds out what the application says and runs. news is true if something has happened since the last time.
func (t *trial) ask(ctx context.Context, news bool) error {
	if news {
		t.lookAtPrograms()
		if t.snapshot().Swept == 0 {
			if err := t.readExpect(ctx); err != nil {
				return err
			}
		}
	}
	if t.snapshot().Swept > 0 {
		return nil
	}
	if err := t.readHandedOver(ctx); err != nil {
		return err
	}
	if t.tester.File.Pending == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	out, err := t.Output(ctx, t.tester.File.Pending)
	if err != nil {
		return fmt.Errorf("pending: %w", err)
	}
	left, err := strconv.Atoi(out)
	if err != nil {
		return fmt.Errorf("pending printed %q, not a number", out)
	}
	t.update(func(r *facts.Record) { r.Pending = &left })
	return nil
}

// readHandedOver asks the application which emails it has handed to an operator.
func (t *trial) readHandedOver(ctx context.Context) error {
	file := t.tester.File
	if file.HandedOver == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, file.Within)
	defer cancel()
	out, err := t.LoggedOutput(ctx, "handed-over", file.HandedOver)
	if err != nil {
		return fmt.Errorf("handed-over: %w", err)
	}
	t.update(func(r *facts.Record) { r.HandedOver = ofCustomers(linesOf(out), file) })
	return nil
}

func (t *trial) lookAtPrograms() {
	if t.tester.Learned.Clock {
		found := t.tester.Machine.Clock.Followers(t.System)
		t.update(func(r *facts.Record) { maps.Copy(r.Followers, found) })
	}
}

// step moves the application's clock.
func (t *trial) step(ahead time.Duration) error {
	if len(t.snapshot().Followers) == 0 { // a cron job may not have run at the last look
		t.lookAtPrograms()
	}
	ahead, t.wakeups = ahead.Truncate(time.Second), t.Wakeups()
	t.update(func(r *facts.Record) { r.Steps = append(r.Steps, record.Step{At: evidence.Now(), Ahead: ahead}) })
	return t.tester.Machine.Clock.Set(ahead)
}

// mostEnds is how often a process may end with an error before it counts as broken.
const mostEnds = 3

// fails returns an error for a process that ends with an error again and again, although nothing
// was broken yet.
func (t *trial) fails() error {
	if t.snapshot().Swept > 0 {
		return nil
	}
	ends := map[string]int{}
	for _, e := range t.Events() {
		if strings.HasPrefix(e.What, application.Ended) {
			ends[e.Process]++
		}
	}
	for _, p := range t.Processes() {
		if ends[p.Name()] >= mostEnds {
			return fmt.Errorf("a process ends with an error again and again: %s", p.Said())
		}
	}
	return nil
}

func (t *trial) view() facts.View {
	r := t.snapshot()
	r.Excused, r.Silence = t.run.excused, t.run.silence
	if t.how == pace.Learning {
		return t.tester.Model.LearningView(r, t.tester.Learned.Runs)
	}
	return t.tester.Model.View(r)
}
