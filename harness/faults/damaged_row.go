package faults

import (
	"context"
	"errors"
	"slices"
	"time"

	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

const (
	damagedDomain = "damaged.test"
	// noticedWithin is how long a row stays damaged if the system does not put it aside.
	noticedWithin = 20 * time.Second
)

// damaged lets one customer book whose row Postgres rejects, and then lets an operator mend that. It excuses the delay
// of no other email.
func damaged(change targets.RejectedChange, mend func(*operator, targets.Damage)) maker {
	return func(s Site, p Params) Outage {
		return Outage{Target: "a row in Postgres", Only: []string{"*@" + damagedDomain}, Inject: func(ctx context.Context) (Witness, error) {
			var damage targets.Damage
			var rejections int
			o := &operator{ctx: ctx}
			o.until(func() (err error) { damage, err = s.Desk.Damage(ctx, p.ID, change); return err })
			if o.err != nil {
				return Witness{}, o.err
			}
			s.Users.Book(ctx, p.ID, 1, damagedDomain)
			mend(o, damage)
			o.until(func() (err error) { rejections, err = damage.Rejections(ctx); return err })
			return counted(rejections, "statements were rejected"), o.err
		}}
	}
}

// notices waits until count finds something. After an error it is asked again.
func (o *operator) notices(count func(context.Context) (int, error)) (found bool) {
	within(o.ctx, noticedWithin, func() bool { n, _ := count(o.ctx); found = n > 0; return found })
	return found
}

func repairOnAlert(o *operator, d targets.Damage) {
	o.notices(d.Alerts)
	o.until(func() error { return d.Repair(o.ctx) })
}

// repairAndReplay follows docs/runbooks/parked-events.md. The first replay comes before the repair, and must lose nothing.
func repairAndReplay(o *operator, d targets.Damage) {
	o.notices(d.Parked)
	_ = o.replay(d) // it fails, or the checks find an event that is gone
	replayAfterRepair(o, d)
}

func (o *operator) replay(d targets.Damage) error {
	_, err := d.Desk.Command(o.ctx, nil, slices.Concat([]string{"parked", "replay", "--reason", d.Reason()}, audited)...)
	return err
}

func replayAfterRepair(o *operator, d targets.Damage) {
	o.until(func() error { return d.Repair(o.ctx) })
	sleep.For(o.ctx, time.Second) // an event that has just failed for the last time is parked now
	o.untilSystem(func() error {
		n, err := d.Parked(o.ctx)
		if err != nil || n == 0 {
			return err
		}
		return errors.Join(errors.New("events are parked"), o.replay(d))
	})
}
