package trial

import (
	"context"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/pace"
)

// addDeadAddresses continues bad-address. [pace.Dead] decides how; this is what it sees and does.
func (t *trial) addDeadAddresses(ctx context.Context, f *Fault) error {
	if f.Name != "bad-address" || len(t.run.excused) == 0 {
		return nil
	}
	file, r := t.tester.File, t.snapshot()
	maxOrders, batch := t.tester.Supply.Max, 0
	if file.Order == "" {
		maxOrders = 0
	}
	if t.jobs != nil {
		batch = int(t.jobs.Batch.Load())
	}
	p, site := pace.NewDead(len(r.Orders), maxOrders, batch), t.site()
	site.NextCustomer = func() string { return file.Address(p.Customer) }
	succeeded, began := true, time.Now()
	for {
		switch p.Next(succeeded, time.Since(began)) {
		case pace.AwaitOthers:
			orderFailed := slices.ContainsFunc(t.run.excused, r.OrderFailed)
			succeeded = !orderFailed && t.await(ctx, file.Within, func() bool { return t.missing() == 0 })
			began = time.Now()
		case pace.OrderDead:
			address := file.Address(p.Customer)
			site.RejectsData = p.Result.Count == 0
			err := f.Kind.Make(site, faults.Params{ID: address}).Prepare(ctx) // its rules end with the system
			if err != nil {
				return err
			}
			t.run.excused = append(t.run.excused, address)
			succeeded = t.orderNext(ctx)
		case pace.OrderGood:
			p.Result.Good = file.Address(p.Customer)
			succeeded = t.orderNext(ctx)
		case pace.EndDead:
			t.update(func(r *facts.Record) { r.Dead = &p.Result })
			return nil
		}
	}
}
