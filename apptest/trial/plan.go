package trial

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/joblog"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

const (
	// turn is the least time for which an order may hold up the next one.
	turn = 2 * time.Second
	// With fewer customers, a fault needs all of them.
	minToHoldBack, minToHoldBackFromCancel = 4, 6
	// minForBacklog customers are a blocker, one ahead, the one who is hit, one behind, and one after the kill.
	minForBacklog = 5
)

// Plan is what is known before a trial begins. No trial changes it.
type Plan struct {
	Config
	Machine *application.Machine
	Learned record.Learned
	Model   *facts.Model
	Supply  Supply
	Stand   time.Duration // see [pace.History.Stand]
	Backoff time.Duration // see [record.Record.Backoff]
	// OrdersLackClock is true if order does not get the fake clock in a long outage, because it has had [ErrClash].
	OrdersLackClock bool
	GaveUpBefore    bool // see [record.Outage.GaveUpBefore]
	// KeepsWrites is true if the record gets the statements that changed rows, even if no email is lost.
	KeepsWrites bool

	usual []ledger.Attempt // the customers' stored attempts of a run without a fault, by time
	how   pace.Manner      // set by [Run]
}

// NewPlan is for an application of which l is known so far.
func NewPlan(c Config, machine *application.Machine, l record.Learned) Plan {
	m := facts.ModelOf(l)
	p := Plan{Config: c, Machine: machine, Learned: l, Model: m, Supply: supplyOf(c.File, m)}
	p.File.Plain = l.Plain
	if l.Clock {
		p.File.Extra = machine.Clock.Env()
	}
	if len(l.Runs) > 0 {
		p.usual = m.Arrivals(facts.Record(l.Runs[0]).Unswept())
	}
	return p
}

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

// withinOrStart limits a wait during which a process may have to start.
func (p *Plan) withinOrStart() time.Duration {
	if p.File.WithinWritten {
		return p.File.Within
	}
	return max(p.File.Within, p.File.StartTimeout)
}

// restartLimit is how long a process may take from its end until it is ready.
func (p *Plan) restartLimit() time.Duration {
	return p.Model.Again + cmp.Or(p.File.StartTimeout, time.Minute)
}

func (p *Plan) learning() bool { return p.how == pace.Learning }

// isFirst reports whether this is the first run of all.
func (p *Plan) isFirst() bool { return p.learning() && len(p.Learned.Runs) == 0 }

// hasControls reports whether this is the fault-free run that ends with [record.Controls].
func (p *Plan) hasControls() bool {
	return p.learning() && !slices.ContainsFunc(p.Learned.Runs, func(r record.Record) bool { return r.Controls != nil })
}

// addresses are those of the usual customers who get an email.
func (p *Plan) addresses() (all []string) {
	for n := 1; n <= p.File.Orders; n++ {
		if address := p.File.Address(n); p.Model.IsCustomer(address) && p.Model.Due(address) > 0 {
			all = append(all, address)
		}
	}
	return all
}

func (p *Plan) turn() time.Duration { return max(turn, 3*p.Model.LongestOrder) }

// whyNoQueue says why orders cannot decide which emails wait, "" if they can.
func (p *Plan) whyNoQueue() string {
	switch m := p.Model; {
	case p.File.Order == "":
		return judge.NoOrder
	case m.InRequest && !workerSends(p.File, p.Learned):
		return "without a fault, each email was sent before its order had ended"
	case m.Delay > 0:
		return "the application sends only when its clock is moved"
	case len(p.addresses()) == 0:
		return "no order emails its $EMAIL"
	}
	return ""
}

// whyNoBacklog says why a fault that wants one cannot even try, "" if it can.
func (p *Plan) whyNoBacklog(f *Fault) string {
	switch why := p.whyNoQueue(); {
	case why != "", f.breaksServices():
		return why
	case len(p.onMainChannel()) < len(p.usual):
		return "the application sends in more than one way"
	case len(p.addresses()) < minForBacklog:
		return "too few customers order; raise orders"
	}
	return ""
}

func (p *Plan) onMainChannel() []ledger.Attempt {
	main := mainChannel(p.usual).Transport
	return facts.Filter(p.usual, func(a ledger.Attempt) bool { return a.Transport == main })
}

// whyNoProbe says why no run of this application can have one, "" if it can.
func (p *Plan) whyNoProbe() string {
	if p.Model.InRequest && len(p.addresses()) > 0 { // it may still queue its retries
		return ""
	}
	return p.whyNoQueue()
}

// placesOrders reports whether a fault decides when the first customers order.
func (p *Plan) placesOrders(f *Fault) bool {
	ofStepsOrSchedule := facts.Watched(f.Name) || f.schedule != nil
	switch {
	case ofStepsOrSchedule && p.File.Order != "":
		return true
	case f.wantsBacklog():
		return p.whyNoBacklog(f) == ""
	case p.File.Order == "", len(p.addresses()) == 0:
		return false
	case f.Traits().Family == faults.FamilyMailServer && p.Model.Delay > 0: // its email comes only after all orders
		return false
	}
	return f.Traits().PlacesOrders
}

// customersForLastEmail is how many of the usual ones order only for the second hit, or for [retryProbe].
func (p *Plan) customersForLastEmail(f *Fault, services int) int {
	if p.Backoff > 0 && p.whyNoProbe() == "" && len(p.addresses()) >= minToHoldBack {
		return 1
	}
	if !f.wantsLastEmail() || p.whyNoQueue() != "" {
		return 0
	}
	needed := 1
	if f.breaksServices() {
		needed = 2 * services // the last email waits behind the one that is being sent
	}
	return max(0, min(needed, len(p.addresses())-minToHoldBack))
}

// reserve returns how many orders are placed in any case, and the address of the last of their customers if that one
// orders only after the fault.
func (p *Plan) reserve(f *Fault, services int) (usual int, heldBack string) {
	usual = p.File.Orders
	customers := p.addresses()
	needed := minToHoldBack
	if kept := p.customersForLastEmail(f, services); kept > 0 {
		usual = application.Number(customers[len(customers)-kept]) - 1
		customers = customers[:len(customers)-kept]
	}
	if f.Kind.Field == faults.FieldCancel {
		needed = minToHoldBackFromCancel
	}
	ownSequence := f.watched() || f.schedule != nil || f.floods() || occasions[f.Name] != nil
	if f.Kind.Make != nil && p.File.Order != "" && p.Model.Delay == 0 && !ownSequence && len(customers) >= needed {
		heldBack = customers[len(customers)-1]
	}
	return usual, heldBack
}

// workerSends reports whether a process that serves no port has connected without a fault. It has a queue, even if it
// was quicker than the end of each order.
func workerSends(file application.File, l record.Learned) bool {
	for _, r := range l.Runs {
		for _, c := range r.Connections {
			if p, known := file.Processes[c.Process]; known && p.Ready == "" {
				return true
			}
		}
	}
	return false
}

// newJobLog returns nil for a run whose jobs are not followed. The first run shows that the application works
// without proxies, and the second which jobs it writes without a fault.
func (p *Plan) newJobLog(f *Fault) *joblog.Log {
	hasQueue := slices.ContainsFunc(p.File.Services, func(name string) bool { return name != application.Kafka })
	if !hasQueue || f.floods() || f.Alone > 0 || len(p.Learned.Runs) == 0 {
		return nil
	}
	return new(joblog.Log)
}

func (p *Plan) starter(f *Fault) func(context.Context, application.File, string, string, uint64, int) (*application.System, error) {
	if f.watched() || p.looksForCommits(f) || p.holdsWrites(f) || p.newJobLog(f) != nil {
		return p.Machine.StartWatched
	}
	return p.Machine.Start
}

// looksForCommits reports whether only the proxies can show that an order exists which another fault has
// made fail: there is no expect to ask.
func (p *Plan) looksForCommits(f *Fault) bool {
	return f.Kind.Make != nil && !f.watched() && !f.floods() && p.File.Order != "" && p.Model.FailedOrderMayExist() && p.File.Compose == "" && len(p.File.Services) > 0
}

// holdsWrites reports whether a fault widens a race at the proxies.
func (p *Plan) holdsWrites(f *Fault) bool {
	return f.Name == orderConcurrent && len(p.File.Services)+len(p.Learned.Servers) > 0
}

// SavedRetryControl reads the run of rejected-once, if this test has already made it.
func (p *Plan) SavedRetryControl() (control *record.RetryControl, known bool) {
	saved, err := record.ReadRecord(p.Dir, RejectedOnce().Name)
	ofThisTest := saved.Began > p.Learned.Runs[0].Began
	if err != nil || !ofThisTest {
		return nil, false
	}
	return facts.RetryControl(p.Model.Read((*facts.Record)(&saved))), true
}

// NeedsPlainer ends a first run that must be repeated with less.
type NeedsPlainer struct{ application.Plain }

func (p NeedsPlainer) Error() string { return p.String() }

// unlessPlainer returns err, or that the first run must be repeated.
func (p *Plan) unlessPlainer(system *application.System, err error) error {
	if !p.isFirst() || system == nil {
		return err
	}
	if file, ok := system.Diagnosis.Plainer(); ok {
		return NeedsPlainer{file.Plain}
	}
	return err
}

func yes(field *bool) bool { return field != nil && *field }
