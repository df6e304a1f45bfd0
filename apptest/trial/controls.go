package trial

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/internal/sleep"
)

// controls answer questions about the application without a fault, each in a trial of its own or at the end of one.
type controls struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	arrivals  *arrivals
	queries   *queries
	clock     *clock
	customers *customers
	opener    *opener
	settler   *settler
}

// orderAlone ends as soon as the customer's usual emails have arrived. If they take longer than the first run did,
// they are awaited like those of a fault, unless this run is only compared, or is made beside the second one and will be repeated.
func (c *controls) orderAlone(ctx context.Context, f *Fault) (err error) {
	first := c.plan.Learned.Runs[0]
	m := c.plan.Model
	if i := slices.IndexFunc(first.Orders, func(o record.Order) bool { return o.Failed == "" }); i > 0 {
		sleep.For(ctx, 2*facts.Since(first.Orders[i].From, first.Began)) // the application takes orders only after a while
	}
	limited, cancel := context.WithTimeout(ctx, c.plan.withinOrStart())
	defer cancel()
	c.plan.Progress("waits for the email of a single order")
	o := c.customers.place(limited, f.Alone)
	if m.Delay > 0 {
		err = c.clock.makeDue(ctx)
	}
	c.arrivals.await(ctx, facts.Since(first.Closed, first.Began)+m.Again, func() bool { return o.Failed != "" || m.Served(c.system.Mail.Ledger(), o.Email) != 0 })
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil || f.OnlyCompared || len(c.plan.Learned.Runs) < 2 || !m.LacksEmails(c.rec.snapshot()) {
		return err
	}
	c.rec.update(func(r *facts.Record) { r.Ordered = o.To })
	return c.settler.settle(ctx)
}

// awaitLastCustomer ends the fault-free run that has [Fault.CountsCustomers].
func (c *controls) awaitLastCustomer(ctx context.Context) error {
	last := c.plan.File.Address(c.plan.File.Orders)
	for done, stored := false, -1; !done && stored != c.rec.snapshot().Stored(); { // as long as emails come
		stored = c.rec.snapshot().Stored()
		done = c.arrivals.await(ctx, c.plan.withinOrStart(), func() bool {
			_, succeeded := c.customers.Order(last)
			return !succeeded || c.customers.Served(last)
		})
	}
	return context.Cause(ctx)
}

// probeLifetimes lets the emails of a run without a fault grow old, and opens one at each age.
func (c *controls) probeLifetimes(ctx context.Context, probes []facts.Probe) error {
	if err := c.queries.readExpect(ctx); err != nil {
		return err
	}
	c.arrivals.await(ctx, c.plan.File.Within, func() bool { return c.arrivals.missing() == 0 })
	m := c.plan.Model
	dwell, ahead := pace.DwellOf(m), time.Duration(0)
	for _, p := range probes {
		a, age, ok := m.Sample(c.rec.snapshot(), p)
		if !ok {
			continue
		}
		c.plan.Progress("checks whether an email works after " + judge.About(p.Age) + " without a fault")
		pause := p.Real - (age - ahead)
		if p.Real < p.Age {
			pause = max(pause, dwell)
			if more := (p.Age - age - pause).Truncate(time.Second); more > 0 {
				ahead, age = ahead+more, age+more
				if err := c.clock.step(m.Delay + ahead); err != nil {
					return err
				}
			}
		}
		if !sleep.For(ctx, max(pause, p.Age-age)) {
			break
		}
		if err := c.opener.openEach(ctx, [][]ledger.Attempt{{a}}); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// afterLearning makes the experiments that must not change what is learned from the closed record.
func (c *controls) afterLearning(ctx context.Context, closed *facts.Record) (*record.Controls, error) {
	m := facts.ModelOf(record.Learned{Settings: c.plan.Model.Settings, Runs: []record.Record{record.Record(*closed)}})
	found := new(record.Controls)
	if m.CountMissing(closed.Unswept()) == 0 {
		found.NoNewcomer = c.tryNewcomer(ctx, m)
	}
	var err error
	found.Spoiled, err = c.opener.openSpoiled(ctx, m, closed)
	return found, cmp.Or(err, context.Cause(ctx))
}

// tryNewcomer places one more order in a fault-free run whose record is closed. m is learned from that record.
func (c *controls) tryNewcomer(ctx context.Context, m *facts.Model) (whyNot string) {
	file := c.plan.File
	if !file.OrdersMayGrow() || !m.KnowsNewcomers() {
		return ""
	}
	if m.Delay > 0 {
		return "the application sends only when its clock is moved; set orders to more than 20"
	}
	c.plan.Progress("waits for the email of a further customer")
	o := c.customers.place(ctx, file.Orders+1)
	c.arrivals.await(ctx, file.Within, func() bool { return o.Failed != "" || m.Served(c.system.Mail.Ledger(), o.Email) != 0 })
	return WhyNoCustomer(m, c.system.Mail.Ledger(), o)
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
