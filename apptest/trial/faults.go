package trial

import (
	"context"
	"errors"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// site is the run as faults reach it.
func (t *trial) site() *faults.Application {
	a := &faults.Application{
		System: t.System, HTTP: mainChannel(t.tester.usual).HTTP(), Compose: t.tester.File.Compose != "", Seed: t.tester.Seed, Quiet: t.tester.File.Quiet,
		Usual: addressed(t.tester.usual), Staff: t.tester.Model.Staff(), SameCustomers: true, Missing: t.missing,
		Customers: shoppers{t},
	}
	for _, r := range t.tester.Learned.Runs {
		seen := map[string]bool{}
		for _, attempt := range r.Rows {
			seen[application.Addressee(attempt)] = true
		}
		a.SameCustomers = a.SameCustomers && !slices.ContainsFunc(a.Usual, func(usual ledger.Attempt) bool { return !seen[usual.Recipient] })
		a.Orders = len(r.Orders)
		a.FailsToConnect = a.FailsToConnect || r.Unconnected > 0
	}
	a.OneOfSeveral = OneOfSeveral(t.tester.Learned)
	a.Senders = sendersOf(t.tester.Learned)
	a.Equal = t.tester.Learned.Equal
	t.lendOrders(a)
	return a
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

// placesOrders reports whether a fault that is not of steps or services decides when the first customers order.
func (t *trial) placesOrders(f *Fault) bool {
	switch {
	case f.wantsBacklog():
		return t.whyNoBacklog(f) == ""
	case t.tester.File.Order == "", len(shoppers{t}.Addresses()) == 0:
		return false
	case f.Traits().Family == faults.FamilyMailServer && t.tester.Model.Delay > 0: // its email comes only after all orders
		return false
	}
	return f.Traits().PlacesOrders
}

// inject arms the fault; done gets its end. remove takes back what is left of it.
func (f *Fault) inject(ctx context.Context, t *trial, done chan<- error) (remove func(), err error) {
	o := faults.Outage{Unavailable: faults.Skipped("no customer got an email without a fault")}
	switch {
	case f.Kind.Make == nil:
		o.Unavailable = nil
	case len(t.tester.usual) > 0:
		site := t.site()
		site.Settled = f.Settled
		site.NoBacklog = t.whyNoBacklog(f) != ""
		if t.placesOrders(f) {
			t.openDesk(site, 0)
		}
		if t.tester.looksForCommits(f) {
			site.OnChange(t.noteCommit)
		}
		o = f.Kind.Make(site, faults.Params{
			ID: f.Name, Wait: t.tester.Model.Workload + t.tester.withinOrStart(), Patience: t.tester.Within, Lasts: t.tester.LongFault,
		})
	}
	if o.Inject == nil {
		t.run.skipped = o.Unavailable
		done <- nil
		return func() {}, nil
	}
	if err := o.Prepare(ctx); err != nil {
		return nil, err
	}
	go func() {
		w, err := o.Inject(ctx)
		for i, recipient := range w.Rejected {
			w.Rejected[i] = t.Customer(recipient)
		}
		if w.Deferred != "" {
			w.Deferred = strings.ToLower(t.Customer(w.Deferred))
		}
		done <- t.run.note(f.Kind.Harm, w, err)
	}()
	return func() {
		if o.Later != nil {
			t.run.witness = o.Later().Text
		}
		_ = o.Cleanup(ctx) // the whole system ends next
	}, nil
}

// note keeps what a fault has returned, and of its excuses those that its row grants it.
func (e *effect) note(harm evidence.Harm, w faults.Witness, err error) error {
	switch {
	case errors.As(err, new(faults.Skipped)), errors.As(err, new(faults.Inapplicable)):
		e.skipped = err
		return nil
	case errors.Is(err, faults.ErrNoMoment): // so there is no witness
		return nil
	}
	e.witness, e.remark = w.Text, w.Note
	e.deferred = w.Deferred
	if harm.MayExcuse(evidence.RejectedAddress) {
		e.excused = w.Rejected
	}
	if harm.MayExcuse(evidence.WaitingEmail) {
		e.silence = w.Silence
	}
	return err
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
