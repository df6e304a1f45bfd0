package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
)

// Nests returns, for each fault that is inside no other, its index and those of the faults inside it.
// A nest is a fault together with the faults inside it. Each nest begins when the nest before it has ended.
func (l FaultList) Nests() (all [][]int) {
	for i := range l {
		outer := l.Outer(i)
		if at := slices.IndexFunc(all, func(nest []int) bool { return nest[0] == outer }); at >= 0 {
			all[at] = append(all[at], i)
		} else {
			all = append(all, []int{i})
		}
	}
	return all
}

// Outer returns the index of the fault inside which fault i begins, -1 for none.
func (l FaultList) Outer(i int) int {
	outer := i - 1
	for outer >= 0 && l[outer].Name != l[i].While {
		outer--
	}
	return outer
}

func (l FaultList) nestingProblem(i int) error {
	f := l[i]
	at := l.Outer(i)
	switch {
	case f.While == "":
		return nil
	case at < 0:
		return fmt.Errorf("while is %q, and no fault before it has that name", f.While)
	case l[at].While != "":
		return fmt.Errorf("while is %q, which is itself inside another fault", f.While)
	case !FaultNeeds(f.While, faults.NeedsDuration) || l[at].AtTicket:
		return fmt.Errorf("while is %q, which has no duration", f.While)
	case f.After >= l[at].Lasts:
		return fmt.Errorf("after is %s, and %s lasts only %s", f.After.D(), f.While, l[at].Lasts.D())
	}
	return nil
}

// timed is a fault that waits for its moment.
type timed struct {
	faults.Background
	begun chan struct{}
}

// inTime lets the outages that build returns begin as the schedule says.
func (l FaultList) inTime(emails *states, campaign *campaignToEnd, build func(int, Scheduled) faults.Outage) []faults.Fault {
	all := make([]faults.Fault, len(l))
	locks := map[string]*sync.Mutex{}
	var before []timed // the latest nest
	for _, nest := range l.Nests() {
		var made []timed
		for n, i := range nest {
			f := l[i]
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
