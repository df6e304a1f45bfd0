package apptest

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// supply is how many orders a run with a fault may place. It places those of the fault-free runs, and further
// ones only if the fault or the recovery from it needs them.
type supply struct {
	max int
	why string // there are no more
}

func supplyOf(f application.File, m *facts.Model) supply {
	switch {
	case !f.OrdersMayGrow():
		return supply{f.Orders, fmt.Sprintf("the file sets orders: %d; remove that line", f.Orders)}
	case !m.KnowsNewcomers():
		return supply{f.Orders, "not every order emails its $EMAIL, so nothing shows what a further customer gets; set orders to more than 20"}
	case m.Controls.NoNewcomer != "":
		return supply{f.Orders, m.Controls.NoNewcomer}
	}
	return supply{application.MostOrders, fmt.Sprintf("a run places at most %d orders", application.MostOrders)}
}

// outOfOrders reports whether the n-th order is beyond the supply, and if so notes why.
func (t *trial) outOfOrders(n int) bool {
	if n <= t.tester.supply.max {
		return false
	}
	t.update(func(r *facts.Record) { r.NoMoreOrders = t.tester.supply.why })
	return true
}

func (t *trial) announceOrder(n int) {
	t.tester.Progress(fmt.Sprintf("order %d of %d", n, max(n, t.tester.File.Orders)))
}

// whyNoCustomer reads a fault-free run. It returns "" if the order has succeeded, and its emails have arrived.
func whyNoCustomer(m *facts.Model, rows []ledger.Attempt, o record.Order) string {
	const text = "the application takes only %d customers: without a fault, the order of %s %s"
	switch n := application.Number(o.Email); {
	case o.Failed != "":
		return fmt.Sprintf(text, n-1, o.Email, "fails")
	case m.Served(rows, o.Email) == 0:
		return fmt.Sprintf(text, n-1, o.Email, "causes no email")
	}
	return ""
}

// tryNewcomer places one more order in a fault-free run whose record is closed. m is learned from that record.
func (t *trial) tryNewcomer(ctx context.Context, m *facts.Model) (whyNot string) {
	file := t.tester.File
	if !file.OrdersMayGrow() || !m.KnowsNewcomers() {
		return ""
	}
	if m.Delay > 0 {
		return "the application sends only when its clock is moved; set orders to more than 20"
	}
	t.tester.Progress("waits for the email of a further customer")
	o := t.placeOrder(ctx, file.Orders+1)
	t.await(ctx, file.Within, func() bool { return o.Failed != "" || m.Served(t.rows(), o.Email) != 0 })
	return whyNoCustomer(m, t.rows(), o)
}

// runInSupply is [tester.run]. If the last customers of the run got nothing, a fault-free run with as many orders
// shows whether the application has them. If it does not, the fault is run again without them.
func (t *tester) runInSupply(ctx context.Context, f *Fault, how pace.Manner) (*facts.Record, error) {
	first, err := t.run(ctx, f, how)
	if err != nil {
		return nil, err
	}
	unproven := t.model.UnprovenCustomers(first)
	if len(unproven) == 0 {
		return first, nil
	}
	n := application.Number(unproven[0].Email)
	t.Progress(fmt.Sprintf("checks whether customer %d gets an email without a fault", n))
	wider := *t
	wider.File.Orders = n
	control, err := wider.run(ctx, &Fault{Name: filepath.Join(cmp.Or(f.dir, f.Name), "customers"), countsCustomers: true}, pace.Hurried)
	if err != nil {
		return nil, err
	}
	first.Seconds += control.Seconds
	i := slices.IndexFunc(control.Orders, func(o record.Order) bool { return o.Email == unproven[0].Email })
	if i < 0 {
		return first, nil
	}
	why := whyNoCustomer(t.model, control.Rows, control.Orders[i])
	if why == "" {
		return first, nil
	}
	t.supply = supply{n - 1, why}
	second, err := t.runInSupply(ctx, f, how)
	if err == nil {
		second.Seconds += first.Seconds
	}
	return second, err
}

// awaitLastCustomer ends the fault-free run of [tester.runInSupply].
func (t *trial) awaitLastCustomer(ctx context.Context) error {
	last := t.tester.File.Address(t.tester.File.Orders)
	for done, stored := false, -1; !done && stored != t.snapshot().Stored(); { // as long as emails come
		stored = t.snapshot().Stored()
		done = t.await(ctx, t.tester.withinOrStart(), func() bool {
			_, succeeded := shoppers{t}.Order(last)
			return !succeeded || shoppers{t}.Served(last)
		})
	}
	return context.Cause(ctx)
}
