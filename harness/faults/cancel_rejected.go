package faults

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// Canceller is a customer or a service whose cancellation Postgres rejects.
type Canceller struct {
	// Key is that of the message which the cancellation names.
	Key    string
	Change targets.RejectedChange
	// Parks is set if the cancellation is an event.
	Parks bool
	// Cancel asks for messages and cancels them. Meanwhile may be nil; it asks for more while the
	// cancellation is parked. Again repeats the cancellation after the repair.
	Cancel, Meanwhile, Again func(context.Context)
}

// temptedFor is how long the messages of a rejected cancellation are due before the repair.
const temptedFor = 2500 * time.Millisecond

// cancellationsRejected may delay every message: the next events wait until each of these is parked.
func cancellationsRejected(s Site, p Params) Outage {
	return Outage{Target: "rows in Postgres", Inject: func(ctx context.Context) (Witness, error) {
		var all errgroup.Group
		var rejected atomic.Int32
		for i, c := range s.Cancellers(p.ID, damagedDomain) {
			all.Go(func() error {
				o := &operator{ctx: ctx}
				if c.reject(o, s, fmt.Sprintf("%s-%d", p.ID, i+1)) {
					rejected.Add(1)
				}
				return o.err
			})
		}
		err := all.Wait()
		return counted(int(rejected.Load()), "cancellations were rejected"), err
	}}
}

// reject reports whether the cancellation reached Postgres before the repair.
func (c Canceller) reject(o *operator, s Site, id string) (rejected bool) {
	var damage targets.Damage
	if o.until(func() (err error) { damage, err = s.Desk.Damage(o.ctx, id, c.Change); return err }); o.err != nil {
		return false
	}
	c.Cancel(o.ctx)
	if rejected = o.notices(damage.Rejections); rejected {
		now := evidence.Now()
		s.Record(evidence.Op{Name: evidence.OpCancelFailed, Key: c.Key, Intended: now, Call: now, Return: now, Outcome: evidence.OpOK}.Record())
	}
	if rejected && c.Parks && o.notices(damage.Parked) && c.Meanwhile != nil {
		c.Meanwhile(o.ctx)
	}
	sleep.For(o.ctx, temptedFor)
	replayAfterRepair(o, damage)
	c.Again(o.ctx)
	return rejected
}
