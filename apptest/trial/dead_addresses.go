package trial

import (
	"context"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/joblog"
	"mailproof/apptest/pace"
)

// deadAddresses continues bad-address with further customers whose address is rejected.
type deadAddresses struct {
	plan      *Plan
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	customers *customers
	injector  *injector

	jobs *joblog.Log // shows the size of a batch; may be nil
}

// run continues bad-address. [pace.Dead] decides how; this is what it sees and does.
func (d *deadAddresses) run(ctx context.Context, f *Fault) error {
	if f.Name != "bad-address" || len(d.effect.excused) == 0 {
		return nil
	}
	file := d.plan.File
	r := d.rec.snapshot()
	maxOrders := d.plan.Supply.Max
	batch := 0
	if file.Order == "" {
		maxOrders = 0
	}
	if d.jobs != nil {
		batch = int(d.jobs.Batch.Load())
	}
	p := pace.NewDead(len(r.Orders), maxOrders, batch)
	site := d.injector.site()
	site.NextCustomer = func() string { return file.Address(p.Customer) }
	succeeded, began := true, time.Now()
	for {
		switch p.Next(succeeded, time.Since(began)) {
		case pace.AwaitOthers:
			orderFailed := slices.ContainsFunc(d.effect.excused, r.OrderFailed)
			succeeded = !orderFailed && d.arrivals.await(ctx, file.Within, func() bool { return d.arrivals.missing() == 0 })
			began = time.Now()
		case pace.OrderDead:
			address := file.Address(p.Customer)
			site.RejectsData = p.Result.Count == 0
			err := f.Kind.Make(site, faults.Params{ID: address}).Prepare(ctx) // its rules end with the system
			if err != nil {
				return err
			}
			d.effect.excused = append(d.effect.excused, address)
			succeeded = d.customers.orderNext(ctx)
		case pace.OrderGood:
			p.Result.Good = file.Address(p.Customer)
			succeeded = d.customers.orderNext(ctx)
		case pace.EndDead:
			d.rec.update(func(r *facts.Record) { r.Dead = &p.Result })
			return nil
		}
	}
}
