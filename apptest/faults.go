package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// Fault is one way to break the system while it sends: one of [faults.All].
type Fault struct {
	Name, Text string
	kind       faults.Kind      // zero for a run without a fault
	schedule   *record.Schedule // nil for a fault of the table
	probes     *[]facts.Probe   // of a run that measures how long emails work
	// countsCustomers is true for a fault-free run that only shows whether the last customer gets an email.
	countsCustomers bool
	// fresh counts the earlier copies of the application that have stopped sending under this fault. settled is what they have shown.
	fresh   int
	settled faults.Settled
	alone   int // $N of the only customer of a fault-free run, or 0
	// onlyCompared is true if that customer's emails need not come: their kind may be one that only other orders cause.
	onlyCompared bool
	// dir replaces Name as the folder of a run for one of several services, moments or single orders, or of a control.
	dir string
}

// Faults lists all of them, in the order in which they are reported.
func Faults() (all []Fault) {
	for _, k := range faults.All() {
		all = append(all, Fault{Name: k.Name, Text: k.Text, kind: k})
	}
	return all
}

func (f *Fault) traits() faults.Kind { return faults.Of(f.Name) }

// folder is that of its run, below the folder of the test.
func (f *Fault) folder() string {
	folder := cmp.Or(f.dir, f.Name)
	if f.fresh == 0 {
		return folder
	}
	return filepath.Join(folder, fmt.Sprintf("fresh-%d", f.fresh))
}

// kills reports that the fault ends or pauses the process that sends.
func (f *Fault) kills() bool {
	return !f.watched() && slices.Contains([]evidence.Effect{evidence.Killed, evidence.Stopped, evidence.Paused}, f.kind.Effect)
}

func choose(only []string) ([]Fault, error) {
	all := Faults()
	if len(only) == 0 {
		return all, nil
	}
	var known []string
	for _, f := range all {
		known = append(known, f.Name)
	}
	for _, name := range only {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("fault %q is none of %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(all, func(f Fault) bool { return !slices.Contains(only, f.Name) }), nil
}

// site is the run as faults reach it.
func (t *trial) site() *faults.Application {
	a := &faults.Application{
		System: t.System, HTTP: mainChannel(t.tester.usual).HTTP(), Compose: t.tester.File.Compose != "", Seed: t.tester.Seed, Quiet: t.tester.File.Quiet,
		Usual: addressed(t.tester.usual), Staff: t.tester.model.Staff(), SameCustomers: true, Missing: t.missing,
		Customers: shoppers{t},
	}
	for _, r := range t.tester.learned.Runs {
		seen := map[string]bool{}
		for _, attempt := range r.Rows {
			seen[application.Addressee(attempt)] = true
		}
		a.SameCustomers = a.SameCustomers && !slices.ContainsFunc(a.Usual, func(usual ledger.Attempt) bool { return !seen[usual.Recipient] })
		a.Orders = len(r.Orders)
		a.FailsToConnect = a.FailsToConnect || r.Unconnected > 0
	}
	a.OneOfSeveral = oneOfSeveral(t.tester.learned)
	a.Senders = sendersOf(t.tester.learned)
	a.Equal = t.tester.learned.Equal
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
	case f.traits().Family == faults.FamilyMailServer && t.tester.model.Delay > 0: // its email comes only after all orders
		return false
	}
	return f.traits().PlacesOrders
}

// inject arms the fault; done gets its end. remove takes back what is left of it.
func (f *Fault) inject(ctx context.Context, t *trial, done chan<- error) (remove func(), err error) {
	o := faults.Outage{Unavailable: faults.Skipped("no customer got an email without a fault")}
	switch {
	case f.kind.Make == nil:
		o.Unavailable = nil
	case len(t.tester.usual) > 0:
		site := t.site()
		site.Settled = f.settled
		site.NoBacklog = t.whyNoBacklog(f) != ""
		if t.placesOrders(f) {
			t.openDesk(site, 0)
		}
		if t.tester.looksForCommits(f) {
			site.OnChange(t.noteCommit)
		}
		o = f.kind.Make(site, faults.Params{
			ID: f.Name, Wait: t.tester.workload + t.tester.withinOrStart(), Patience: t.tester.Within, Lasts: t.tester.longFault,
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
		done <- t.run.note(f.kind.Harm, w, err)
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
