package trial

import (
	"context"
	"fmt"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// Supply is how many orders a run with a fault may place. It places those of the fault-free runs, and further
// ones only if the fault or the recovery from it needs them.
type Supply struct {
	Max int
	Why string // there are no more
}

func supplyOf(f application.File, m *facts.Model) Supply {
	switch {
	case !f.OrdersMayGrow():
		return Supply{f.Orders, fmt.Sprintf("the file sets orders: %d; remove that line", f.Orders)}
	case !m.KnowsNewcomers():
		return Supply{f.Orders, "not every order emails its $EMAIL, so nothing shows what a further customer gets; set orders to more than 20"}
	case m.Controls.NoNewcomer != "":
		return Supply{f.Orders, m.Controls.NoNewcomer}
	}
	return Supply{application.MostOrders, fmt.Sprintf("a run places at most %d orders", application.MostOrders)}
}

// outOfOrders reports whether the n-th order is beyond the supply, and if so notes why.
func (t *trial) outOfOrders(n int) bool {
	if n <= t.tester.Supply.Max {
		return false
	}
	t.update(func(r *facts.Record) { r.NoMoreOrders = t.tester.Supply.Why })
	return true
}

func (t *trial) announceOrder(n int) {
	t.tester.Progress(fmt.Sprintf("order %d of %d", n, max(n, t.tester.File.Orders)))
}

// WhyNoCustomer reads a fault-free run. It returns "" if the order has succeeded, and its emails have arrived.
func WhyNoCustomer(m *facts.Model, rows []ledger.Attempt, o record.Order) string {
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
	return WhyNoCustomer(m, t.rows(), o)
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
