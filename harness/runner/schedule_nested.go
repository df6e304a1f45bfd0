package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

// Nests returns, for each fault that is inside no other, its index and those of the faults inside it.
// A nest is a fault together with the faults inside it. Each nest begins when the nest before it has ended.
func (s Schedule) Nests() (all [][]int) {
	for i := range s.Faults {
		outer := s.Outer(i)
		if at := slices.IndexFunc(all, func(nest []int) bool { return nest[0] == outer }); at >= 0 {
			all[at] = append(all[at], i)
		} else {
			all = append(all, []int{i})
		}
	}
	return all
}

// Outer returns the index of the fault inside which fault i begins, -1 for none.
func (s Schedule) Outer(i int) int {
	outer := i - 1
	for outer >= 0 && s.Faults[outer].Name != s.Faults[i].While {
		outer--
	}
	return outer
}

func (s Schedule) nestingProblem(i int) error {
	f, at := s.Faults[i], s.Outer(i)
	switch {
	case f.While == "":
		return nil
	case at < 0:
		return fmt.Errorf("while is %q, and no fault before it has that name", f.While)
	case s.Faults[at].While != "":
		return fmt.Errorf("while is %q, which is itself inside another fault", f.While)
	case !FaultNeeds(f.While, faults.NeedsDuration) || s.Faults[at].AtTicket:
		return fmt.Errorf("while is %q, which has no duration", f.While)
	case f.After >= s.Faults[at].Lasts:
		return fmt.Errorf("after is %s, and %s lasts only %s", f.After.D(), f.While, s.Faults[at].Lasts.D())
	}
	return nil
}

// timed is a fault that waits for its moment.
type timed struct {
	faults.Background
	begun chan struct{}
}

// inTime lets the outages that build returns begin as the schedule says.
func (s Schedule) inTime(emails *states, campaign *campaignToEnd, build func(int, Scheduled) faults.Outage) []faults.Fault {
	all, locks := make([]faults.Fault, len(s.Faults)), map[string]*sync.Mutex{}
	var before []timed // the latest nest
	for _, nest := range s.Nests() {
		var made []timed
		for n, i := range nest {
			f := s.Faults[i]
			if f.lastsThroughout() {
				continue
			}
			begin := func(ctx context.Context, start time.Time) error {
				if f.Progress > 0 {
					if err := campaign.awaitProgress(ctx, f); err != nil {
						return err
					}
					start = time.Now()
				}
				return waitFor(ctx, time.Until(start.Add(f.After.D())))
			}
			if n > 0 {
				begin = made[0].inside(f.After.D())
			} else if len(nest) > 1 {
				begin = behind(before, begin)
			}
			begun := make(chan struct{})
			o := locking(announced(build(i, f), begun), locks)
			o.Prepare = prepared(o.Prepare, begin)
			o = emails.atState(o, i+1, f)
			all[i] = faults.Sequence(evidence.Now, nil, o)[0]
			made = append(made, timed{all[i].(faults.Background), begun})
		}
		if len(nest) > 1 {
			before = made
		}
	}
	return slices.DeleteFunc(all, func(f faults.Fault) bool { return f == nil })
}

// moment returns when a fault is due. start is when the schedule began.
type moment func(ctx context.Context, start time.Time) error

func waitFor(ctx context.Context, d time.Duration) error { return faults.For(d)(ctx) }

func (t timed) inside(after time.Duration) moment {
	return func(ctx context.Context, _ time.Time) error {
		select {
		case <-t.begun:
		case <-t.Done(): // it has failed, and the run is invalid
		case <-ctx.Done():
		}
		return waitFor(ctx, after)
	}
}

func behind(before []timed, then moment) moment {
	return func(ctx context.Context, start time.Time) error {
		for _, t := range before {
			select {
			case <-t.Done():
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return then(ctx, start)
	}
}

func prepared(prepare func(context.Context) error, due moment) func(context.Context) error {
	return func(ctx context.Context) error {
		start := time.Now()
		if prepare != nil {
			if err := prepare(ctx); err != nil {
				return err
			}
		}
		return due(ctx, start)
	}
}

func announced(o faults.Outage, begun chan<- struct{}) faults.Outage {
	inject := o.Inject
	announce := sync.OnceFunc(func() { close(begun) }) // it may take place several times
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		announce()
		return inject(ctx)
	}
	return o
}

func locking(o faults.Outage, locks map[string]*sync.Mutex) faults.Outage {
	part := occupied(o)
	if part == "" {
		return o
	}
	locks[part] = cmp.Or(locks[part], new(sync.Mutex))
	return holdingLock(o, locks[part])
}

func holdingLock(o faults.Outage, lock *sync.Mutex) faults.Outage {
	inject := o.Inject
	o.Inject = func(ctx context.Context) (faults.Witness, error) {
		lock.Lock()
		defer lock.Unlock()
		return inject(ctx)
	}
	return o
}

// occupied names what has only one fault at a time, "" for nothing: a process, the connections to
// Postgres, or the partitions of Kafka, because the end of one fault would end another.
func occupied(o faults.Outage) string {
	switch effect := o.Harm.Effect; {
	case len(o.Processes) > 0:
		return o.Processes[0]
	case o.Harm.Breaks(evidence.Postgres) && (effect == evidence.Stalled || effect == evidence.Slow || effect == evidence.Cut):
		return string(evidence.Postgres)
	case o.Harm.Breaks(evidence.Kafka) && (effect == evidence.Down || effect == evidence.Rejects):
		return string(evidence.Kafka)
	}
	return ""
}

func (s *states) sawOp(o *evidence.Op) {
	if o.Name == "confirm" && o.Outcome == evidence.OpOK {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.confirmed = append(s.confirmed, o.Booking)
	}
}

func (s *states) lastConfirmed(n int) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.confirmed[max(0, len(s.confirmed)-n):])
}

// latest returns up to n of the customers who confirmed last and plan nothing else. It returns none twice.
func (s *states) latest(n int, customers []Booking) (found []Booking) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(found) < n && len(s.confirmed) > 0 {
		id := s.confirmed[len(s.confirmed)-1]
		s.confirmed = slices.DeleteFunc(s.confirmed, func(other string) bool { return other == id })
		if i := slices.IndexFunc(customers, func(b Booking) bool { return b.ID == id }); i >= 0 && len(customers[i].Then) == 0 {
			found = append(found, customers[i])
		}
	}
	return found
}

// cancelLatest is [faults.Site.CancelLatest].
func (env *Env) cancelLatest(ctx context.Context, n int) int {
	latest := env.States.latest(n, env.Plan.DuringFaults)
	if len(latest) == 0 {
		env.States.await(ctx, "SENDING")
		latest = env.States.latest(n, env.Plan.DuringFaults)
	}
	var cancelled atomic.Int64
	var all sync.WaitGroup
	customers := NewClients(env.Target, evidence.Now, env.Record)
	for _, b := range latest {
		all.Go(func() { cancelled.Add(int64(btoi(customers.Step(ctx, b, Cancel, 1) == nil))) })
	}
	all.Wait()
	return int(cancelled.Load())
}
