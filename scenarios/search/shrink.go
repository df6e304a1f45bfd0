package search

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Shrink makes a schedule smaller for as long as the same check fails. It returns the schedule that fails most
// reliably, which may be the original. A quarter of limit is left to find that out.
func (s *Search) Shrink(ctx context.Context, f *Found, limit time.Duration, say func(string)) (*Found, error) {
	type state = failing[runner.Schedule, summary.Scenario]
	last, err := shrinker[runner.Schedule, summary.Scenario]{
		dir: s.Dir,
		candidates: func(now state) []runner.Schedule {
			return candidates(&Found{Schedule: now.schedule, Result: now.result})
		},
		run: func(ctx context.Context, schedule runner.Schedule, dir string) (summary.Scenario, bool, error) {
			result, err := s.execute(ctx, schedule, dir, func() {})
			if err != nil {
				return result, false, err
			}
			failed, fails := asFailureOf(result, f.Check(), strict)
			return failed, fails, nil
		},
		atOnce: func(now state, schedule runner.Schedule) int {
			return s.atOnce(&Found{Result: now.result}, schedule)
		},
		seconds: func(r summary.Scenario) float64 { return r.Seconds },
	}.shrink(ctx, state{schedule: f.Schedule, result: f.Result, failed: f.Failed, runs: f.Runs}, limit, say)
	if last.dir != "" {
		f = &Found{Schedule: last.schedule, Result: last.result, Dir: filepath.Join(last.dir, last.result.Dir)}
	}
	f.Failed, f.Runs = last.failed, last.runs
	return f, err
}

// atOnce is how many runs of a schedule are made at a time. Only a run alone can fail by a time limit.
func (s *Search) atOnce(f *Found, schedule runner.Schedule) int {
	if mustRunAlone(schedule) || f.Result.Findings[0].Limit {
		return 1
	}
	return max(s.Parallel, 1)
}

// candidates are smaller schedules, those first that leave out most.
func candidates(f *Found) (all []runner.Schedule) {
	s := withoutDemands(f)
	with := func(change func(c *runner.Schedule)) {
		c := s
		change(&c)
		all = append(all, c)
	}
	for _, smaller := range []int{0, smallFlood} {
		if s.Marketing > smaller && !s.WholeCampaign { // whose faults and customers depend on its length
			with(func(c *runner.Schedule) { c.Campaign = runner.Campaign{Marketing: smaller} })
		}
	}
	if s.Reconcile != "" && !slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool { return runner.FaultNeeds(f.Name, faults.NeedsReports) }) {
		with(func(c *runner.Schedule) { c.Reconcile = "" })
	}
	if s.HasOwnMessages() && !s.Faults.NeedsSMS() {
		all = append(all, s.WithoutOwnMessages())
	}
	if named := namedNotifications(f); len(named) < len(s.Notifications) {
		with(func(c *runner.Schedule) { c.Notifications = named })
	} else if len(named) > 1 {
		with(func(c *runner.Schedule) { c.Notifications = named[:1] })
	}
	if len(s.Timers) > 0 {
		with(func(c *runner.Schedule) { c.Timers = nil })
	}
	if len(s.BatchSizes) > 0 {
		with(func(c *runner.Schedule) { c.BatchSizes = nil })
	}
	if s.Login {
		with(func(c *runner.Schedule) { c.Login = false })
	}
	all = append(all, plainerConfigurations(s)...)
	customers := func(keep []runner.Booking) {
		if len(keep) > 0 && len(keep) < len(s.Customers) {
			with(func(c *runner.Schedule) { c.Customers = keep })
		}
	}
	if named := namedCustomers(f); len(named) > 0 {
		if len(s.Customers) > 1 || named[0].At > soonest {
			all = append(all, aimedAt(named[0], s))
		}
		customers(named[:1])
		customers(named)
	}
	if nests := s.Faults.Nests(); len(s.Faults) > 3 && len(nests) > 1 {
		for half := range slices.Chunk(nests, (len(nests)+1)/2) {
			with(func(c *runner.Schedule) {
				c.Faults = only(s, func(i int) bool { return slices.Contains(slices.Concat(half...), i) })
			})
		}
	}
	for i := range s.Faults {
		with(func(c *runner.Schedule) { c.Faults = only(s, func(other int) bool { return other != i }) })
	}
	for parts := 2; parts <= 8 && parts <= len(s.Customers); parts *= 2 {
		for part := range slices.Chunk(s.Customers, (len(s.Customers)+parts-1)/parts) {
			customers(part)
		}
	}
	for i, b := range s.Customers {
		if len(s.Customers) > 8 || len(b.Then) == 0 && !b.Overtaken {
			continue
		}
		with(func(c *runner.Schedule) {
			c.Customers = slices.Clone(s.Customers)
			if b.Then = b.Then[:max(len(b.Then)-1, 0)]; len(b.Then) == 0 {
				b.Overtaken = false
			}
			c.Customers[i] = b
		})
	}
	return slices.DeleteFunc(all, func(c runner.Schedule) bool {
		_, err := c.Scenario("schedule")
		return err != nil // a fault needs what it leaves out
	})
}

// withoutDemands returns the schedule without the minimums and further checks that a smaller one could not meet.
func withoutDemands(f *Found) runner.Schedule {
	s := f.Schedule
	s.Minimums.Injections = nil
	if len(s.Customers) > 0 { // else the minimum says for how long they come
		s.Minimums.Confirmed = 0
	}
	s.Checks = slices.DeleteFunc(slices.Clone(s.Checks), func(name string) bool { return name != f.Check() })
	return s
}

// soonest is when a customer comes after faults that begin at once.
const soonest = runner.Duration(200 * time.Millisecond)

// aimedAt returns the schedule with one customer and one sender. Each fault affects every email,
// and begins immediately unless it is inside another.
func aimedAt(b runner.Booking, s runner.Schedule) runner.Schedule {
	b.At = soonest
	s.Customers, s.Faults, s.OneSender = []runner.Booking{b}, slices.Clone(s.Faults), true
	s.Senders = 0
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.Share = 0; f.While == "" { // one inside another must still come after the customer
			f.After = 0
		}
		if needsAttempt(f.Name) || losesAnswer(f.Name) {
			f.When = "" // it waits for the email by itself
		}
	}
	return s
}

// namedCustomers are those whose emails the check has named.
func namedCustomers(f *Found) (named []runner.Booking) {
	for _, b := range f.Schedule.Customers {
		if f.names(b.ID) {
			named = append(named, b)
		}
	}
	return named
}

func namedNotifications(f *Found) []runner.Notification {
	return slices.DeleteFunc(slices.Clone(f.Schedule.Notifications), func(n runner.Notification) bool { return !f.names(n.Key) })
}

// names reports whether id is part of a key that the check has named.
func (f *Found) names(id string) bool {
	return slices.ContainsFunc(f.Result.Findings, func(found verify.Finding) bool {
		return found.Verdict == verify.Fail && found.Invariant == f.Check() && strings.Contains(found.Key, id)
	})
}
