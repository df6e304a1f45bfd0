package trial

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// injector shows a fault the application, and starts it. What the fault reports goes into effect.
type injector struct {
	plan      *Plan
	system    *application.System
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	customers *customers

	desk *desk // nil unless the fault places the first orders
}

// inject arms the fault; done gets its end. remove takes back what is left of it.
func (in *injector) inject(ctx context.Context, f *Fault, done chan<- error) (remove func(), err error) {
	o := faults.Outage{Unavailable: faults.Skipped("no customer got an email without a fault")}
	switch {
	case f.Kind.Make == nil:
		o.Unavailable = nil
	case len(in.plan.usual) > 0:
		site := in.site()
		site.Settled = f.Settled
		site.NoBacklog = in.plan.whyNoBacklog(f) != ""
		if in.plan.placesOrders(f) {
			in.desk = in.openDesk(site, 0)
		}
		if in.plan.looksForCommits(f) {
			site.OnChange(in.rec.noteCommit)
		}
		o = f.Kind.Make(site, faults.Params{
			ID: f.Name, Wait: in.plan.Model.Workload + in.plan.withinOrStart(), Patience: in.plan.Within, Lasts: in.plan.LongFault,
		})
	}
	if o.Inject == nil {
		in.effect.skipped = o.Unavailable
		done <- nil
		return func() {}, nil
	}
	if err := o.Prepare(ctx); err != nil {
		return nil, err
	}
	go func() {
		w, err := o.Inject(ctx)
		for i, recipient := range w.Rejected {
			w.Rejected[i] = in.plan.File.Customer(recipient)
		}
		if w.Deferred != "" {
			w.Deferred = strings.ToLower(in.plan.File.Customer(w.Deferred))
		}
		done <- in.effect.note(f.Kind.Harm, w, err)
	}()
	return func() {
		if o.Later != nil {
			in.effect.witness = o.Later().Text
		}
		_ = o.Cleanup(ctx) // the whole system ends next
	}, nil
}

// site is the run as faults reach it.
func (in *injector) site() *faults.Application {
	a := &faults.Application{
		System: in.system, HTTP: mainChannel(in.plan.usual).HTTP(), Compose: in.plan.File.Compose != "", Seed: in.plan.Seed, Quiet: in.plan.File.Quiet,
		Usual: addressed(in.plan.usual), Staff: in.plan.Model.Staff(), SameCustomers: true, Missing: in.arrivals.missing,
		Customers: in.customers,
	}
	for _, r := range in.plan.Learned.Runs {
		seen := map[string]bool{}
		for _, attempt := range r.Rows {
			seen[application.Addressee(attempt)] = true
		}
		a.SameCustomers = a.SameCustomers && !slices.ContainsFunc(a.Usual, func(usual ledger.Attempt) bool { return !seen[usual.Recipient] })
		a.Orders = len(r.Orders)
		a.FailsToConnect = a.FailsToConnect || r.Unconnected > 0
	}
	a.OneOfSeveral = OneOfSeveral(in.plan.Learned)
	a.Senders = sendersOf(in.plan.Learned)
	a.Equal = in.plan.Learned.Equal
	a.OnlyStep = in.plan.Step
	a.Workload = in.plan.Model.Workload
	a.Quick = in.plan.Quick
	a.Broken = func(b record.Breaks) { in.rec.update(func(r *facts.Record) { r.Breaks = &b }) }
	a.Ordered = func() (ended bool) { in.rec.update(func(r *facts.Record) { ended = r.Ordered > 0 }); return ended }
	return a
}

// openDesk lets a fault place the orders that follow so many.
func (in *injector) openDesk(a *faults.Application, placed int) *desk {
	d := &desk{plan: in.plan, rec: in.rec, customers: in.customers, placed: placed}
	a.Breaking = func(step string, n, of int) { d.purpose = fmt.Sprintf("breaks %d of %d (%s), ", n, of, step) }
	a.MaxOrders = in.plan.Supply.Max
	a.NextCustomer = d.nextAddress
	a.Order = d.order
	a.Served = func(customer string) bool {
		got := slices.DeleteFunc(in.system.Mail.Ledger(), func(a ledger.Attempt) bool { return !a.Stored || facts.RecipientOf(a) != customer })
		return in.plan.Model.Delay > 0 || len(got) >= in.plan.Model.Due(customer)
	}
	return d
}

// sendersOf names the processes that have connected to a mail server without a fault.
func sendersOf(l record.Learned) (names []string) {
	for _, r := range l.Runs {
		for _, c := range r.Connections {
			if c.Process != "" && !slices.Contains(names, c.Process) {
				names = append(names, c.Process)
			}
		}
	}
	slices.Sort(names)
	return names
}

// addressed returns attempts with the recipients that the mail server has read.
func addressed(rows []ledger.Attempt) []ledger.Attempt {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].Recipient = application.Addressee(rows[i])
	}
	return rows
}

// mainChannel is that of the first email, or else of the first text message.
func mainChannel(usual []ledger.Attempt) ledger.Attempt {
	if len(usual) == 0 {
		return ledger.Attempt{}
	}
	return usual[max(0, slices.IndexFunc(usual, func(a ledger.Attempt) bool { return !facts.IsSMS(a.Subject) }))]
}
