package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/wire"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// The faults that break each step of an order, or each service.
const (
	KilledBeforeStep   = "killed-before-step"
	KilledAfterStep    = "killed-after-step"
	StepReplyLost      = "step-reply-lost"
	StepFails          = "step-fails"
	StepSlow           = "step-slow"
	ServiceRestarted   = "service-restarted"
	ServiceUnreachable = "service-unreachable"
	ServicePaused      = "service-paused"
	ServiceLongOutage  = "service-long-outage"
	ServiceLongPause   = "service-long-pause"
)

// slowStep is how long a slow step is held before its server gets it.
const slowStep = 3 * time.Second

// Breaks is what one of these faults has seen and done.
type Breaks struct {
	Steps []Step `json:"steps,omitempty"`
	// Statements are the reads, and the writes within transactions. Only [StepFails] learns and breaks them.
	Statements []Step `json:"statements,omitempty"`
	// Idle are the writes that a process also makes without an order, such as those of a cron job's lock.
	Idle []Step `json:"idle,omitempty"`
	// Unbroken are the labels of further writes between the orders, which no fault breaks.
	Unbroken []string `json:"unbroken,omitempty"`
	// Dropped are the labels of what only some orders have changed. That is no step, so no fault breaks it.
	Dropped []string `json:"dropped,omitempty"`
	// Cases are in the order in which they were tried.
	Cases []Case `json:"cases,omitempty"`
	// Unseen says why a proxy may have missed steps.
	Unseen []string `json:"unseen,omitempty"`
	// Uncancelled are the steps that [CancelledAtStep] has missed, each with the reason.
	Uncancelled []string `json:"uncancelled,omitempty"`
	// Chains has one entry for each [Chain] that was begun.
	Chains []Met `json:"chains,omitempty"`
}

// Case is one step or one service that was broken.
type Case struct {
	// Label is that of the step, or the name of the service.
	Label string `json:"label"`
	// By is the process that took the step, which may be any of those that are [Equal]. Older records lack it.
	By string `json:"by,omitempty"`
	// OfService is true if a whole service was broken.
	OfService bool `json:"of_service,omitempty"`
	// Rejected is true for an error after which the connection stayed open.
	Rejected bool `json:"rejected,omitempty"`
	// Pipeline is true if the earlier replies of a Redis pipeline were lost together with that of the step.
	Pipeline bool `json:"pipeline,omitempty"`
	// Customers are those whose orders met it. Of the Committed ones, a service had stored something.
	Customers []string `json:"customers,omitempty"`
	Committed []string `json:"committed,omitempty"`
	// Overtaker is the one of the Customers who ordered while a slow step of the first one was held.
	Overtaker string `json:"overtaker,omitempty"`
	// NotOvertaken says why no second order got its email while the commit of an order was held.
	NotOvertaken string `json:"not_overtaken,omitempty"`
	// Reader is a query, behind its process, that read a table of that commit from a position, as with WHERE id > $1.
	Reader string `json:"reader,omitempty"`
	// It was broken From To; instants of the ledger.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Recorded is an instant by which the emails of its customer had arrived, and their sender had taken each step that
	// follows them. It is 0 if that was not seen.
	Recorded int64 `json:"recorded,omitempty"`
	// Sends is true if it affected the process that sends emails.
	Sends bool `json:"sends,omitempty"`
	// Backlog is true for a step of a worker during a workload: any email that was not sent yet may have been in progress.
	Backlog bool `json:"backlog,omitempty"`
	// Queues is through how many queues of a broker an email may pass in a row: one for each process that publishes there.
	Queues int `json:"queues,omitempty"`
	// Untried says why it was not broken.
	Untried string `json:"untried,omitempty"`
}

// target is a step or a statement that is to be broken.
type target struct {
	Step
	index    int  // how many steps come before it
	rejects  bool // see [Case.Rejected]
	pipeline bool // see [Case.Pipeline]
}

func ranked(all []target, rank func(target) int) []target {
	return slices.SortedStableFunc(slices.Values(all), func(a, b target) int { return cmp.Compare(rank(a), rank(b)) })
}

// trap waits for one step of one customer.
type trap struct {
	target
	way    string
	mails  int // that the customer gets before it
	needs  *Step
	order  chan Placed
	taken  bool
	passed int           // statements that fit
	sprung chan struct{} // closed when the rest is set
	// instead, if set, runs while the step is held; then the step goes on unharmed.
	instead func()
	// overtakes is true if a second customer orders while the step is held. The step waits for overtaken, if that is set.
	overtakes bool
	overtaken chan struct{}
	// overtakerEnded is when the second order had succeeded, if it did so in time. Later queries are not its own.
	overtakerEnded int64

	from, to  int64
	by        *application.Process // that took the step; nil for the order's command
	pipelined bool                 // see [wire.Step.Pipelined]
	err       error
}

func comesAfter(way string) bool { return way == KilledAfterStep || way == StepReplyLost }

func (t *trap) kills() bool { return t.way == KilledBeforeStep || t.way == KilledAfterStep }

// fits compares all but the process. Before its reply, a transaction may list writes that will change nothing.
func (t *trap) fits(s wire.Step, answered bool, words vocabulary) bool {
	if t.isStatement() || comesAfter(t.way) != answered || string(s.Protocol) != t.Service || s.Name != t.call.name {
		return false
	}
	if t.rejects && t.refusable && !s.Refusable {
		return false
	}
	if t.call.target != "" && t.call.target != words.pattern(targetOf(s)) {
		return false
	}
	if answered {
		return strings.Join(s.Writes, ", ") == t.call.writes && (t.call.empty || s.Effect == wire.Changed || !s.Empty || !t.polled)
	}
	return t.call.writes == "" || !slices.ContainsFunc(strings.Split(t.call.writes, ", "), func(write string) bool { return !slices.Contains(s.Writes, write) })
}

// isNext tells the request of a step from a poll that looks the same: the step that it needs has been taken. Of equal
// processes, only the one that took it has the order, and the others go on polling.
func (t *trap) isNext(seen []sighting, p *application.Process) bool {
	if t.needs == nil {
		return true
	}
	taken := slices.DeleteFunc(slices.Clone(seen), func(s sighting) bool { return !t.needs.call.covers(s.call) })
	if len(taken) <= t.needs.nth {
		return false
	}
	return t.needs.Process != t.Process || slices.ContainsFunc(taken[t.needs.nth:], func(s sighting) bool { return s.by == p })
}

// taker is [Case.By] once the trap has sprung.
func (t *trap) taker() string {
	if t.by == nil {
		return OrderCommand
	}
	return t.by.Name()
}

// spring breaks a step if it is the one that the trap waits for.
func (w *stepWatch) spring(ctx context.Context, s wire.Step, answered bool) wire.Action {
	var t *trap
	var customer string
	var words vocabulary
	if w.locked(func() { t, customer, words = w.trap, w.customer, w.words }); t == nil || !t.fits(s, answered, words) {
		return wire.Pass
	}
	w.holding.Add(1)
	defer w.holding.Add(-1)
	p, due := w.owner(s.Conn), false
	tooEarly := t.mails > 0 && w.got(customer) < t.mails
	if w.Equal.nameOf(p) != t.Process || tooEarly {
		return wire.Pass
	}
	w.locked(func() {
		due = w.trap == t && !t.taken && times(w.seen, t.call) >= t.nth && (answered || t.isNext(w.seen, p))
		t.taken = t.taken || due
	})
	if !due {
		return wire.Pass
	}
	t.from = evidence.Now()
	t.by = p
	t.pipelined = s.Pipelined
	defer func() { t.to = evidence.Now(); close(t.sprung) }()
	switch {
	case t.instead != nil:
		t.instead()
		return wire.Pass
	case t.way == StepSlow:
		t.holdSlowStep(ctx)
		return wire.Pass
	case t.rejects:
		return wire.Reject
	case t.way == StepFails:
		return wire.Fail
	case t.kills() && p == nil:
		t.err = w.Project.KillOneOff(context.WithoutCancel(ctx), s.Conn.Client.Addr())
		(<-t.order).Kill()
	case t.kills():
		t.err = p.Kill(context.WithoutCancel(ctx))
	}
	return wire.Cut
}

func (w *stepWatch) holdsPipelines() (holds bool) {
	w.locked(func() { holds = w.trap != nil && w.trap.pipeline && !w.trap.taken })
	return holds
}

// got counts the emails that a customer has.
func (a *Application) got(customer string) (n int) {
	for _, row := range a.Mail.Ledger() {
		if row.Stored && strings.EqualFold(row.Recipient, customer) {
			n++
		}
	}
	return n
}

// heldBut returns a held session that is not in seen, and adds it.
func (r *armed) heldBut(seen map[int64]bool) (script.Hold, bool) {
	h, ok := r.held(func(h script.Hold) bool { return !seen[h.ID] })
	if ok {
		seen[h.ID] = true
	}
	return h, ok
}

// watching returns the outage that runs act while it sees the steps, and hands over what it has noted.
func watching(a *Application, p Params, rules []script.Rule, act func(*stepWatch, context.Context) error) Outage {
	return arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
		w := newStepWatch(r)
		r.Proxies.Watch(w.hooks())
		err := act(w, ctx)
		r.Proxies.Watch(wire.Hooks{})
		r.holdNoMore(ctx, 0)
		var breaks Breaks
		w.locked(func() { breaks = w.breaks })
		r.Broken(breaks)
		tried := breaks.tried()
		switch {
		case err != nil:
			return Witness{}, err
		case len(tried) == 0 && len(breaks.Cases) > 0:
			return Witness{}, Skipped(breaks.Cases[0].Label + ": " + breaks.Cases[0].Untried)
		case len(tried) == 0 && r.OnlyStep != "":
			return Witness{}, Skipped(fmt.Sprintf("--step %q is nothing that this fault breaks; the table of steps has the names", r.OnlyStep))
		case len(tried) == 0:
			return Witness{}, Inapplicable("no such step in a service was seen")
		}
		return Witness{Text: "it met " + strings.Join(tried, ", "), Count: len(tried), Note: strings.Join(w.notes, " ")}, nil
	})
}

// tried names the steps and services that were broken, and sums up the statements.
func (b Breaks) tried() (labels []string) {
	var statements []string
	for _, c := range b.Cases {
		switch {
		case c.Untried != "", slices.Contains(labels, c.Label):
		case slices.ContainsFunc(b.Statements, func(s Step) bool { return s.Label() == c.Label }):
			statements = append(statements, c.Label)
		default:
			labels = append(labels, c.Label)
		}
	}
	if len(statements) > 1 {
		statements = []string{fmt.Sprintf("%d reads or writes within transactions", len(statements))}
	}
	return append(labels, statements...)
}

// eachStep learns the steps of an order, and breaks each in one way, with a customer of its own.
func eachStep(way string) maker {
	return func(a *Application, p Params) Outage {
		return watching(a, p, nil, func(w *stepWatch, ctx context.Context) error {
			if w.Order == nil {
				return w.breakBacklog(ctx, way)
			}
			hooks := w.hooks()
			switch way {
			case StepFails:
				hooks.Statement = w.statement
			case StepSlow:
				hooks.Statement = w.noteReader
			}
			w.Proxies.Watch(hooks)
			if err := w.learn(ctx); err != nil {
				return err
			}
			var steps []target
			for i, s := range w.breaks.Steps {
				steps = append(steps, target{Step: s, index: i})
			}
			steps = ranked(steps, target.rank)
			for _, s := range w.breaks.Idle {
				steps = append(steps, target{Step: s})
			}
			for i := range steps {
				steps[i].pipeline = way == StepReplyLost && steps[i].Service == application.Redis
			}
			var leftOut []Case
			if way == StepSlow && w.Quick && w.OnlyStep == "" {
				steps, leftOut = w.keepCommits(steps)
			}
			stuck, err := w.breakEach(ctx, steps, way, false)
			w.locked(func() { w.breaks.Cases = append(w.breaks.Cases, leftOut...) })
			if way == StepFails && err == nil {
				_, err = w.breakEach(ctx, w.rejections(), way, stuck)
			}
			return cmp.Or(err, ctx.Err())
		})
	}
}

// breakEach tries one target after the other, until the application is stuck. A step that has lost all replies of
// its pipeline is tried again at the end, and loses only its own: a client may repeat only what had no reply at all.
func (w *stepWatch) breakEach(ctx context.Context, all []target, way string, stuck bool) (_ bool, err error) {
	all = w.leftOver(slices.DeleteFunc(all, func(t target) bool { return !w.breakable(t.Step, way) }))
	for i := 0; i < len(all); i++ {
		t := all[i]
		if w.Breaking != nil {
			w.Breaking(t.Label(), i+1, len(all))
		}
		c := Case{Label: t.Label(), Rejected: t.rejects, Untried: StoppedSending}
		for tries := 0; c.Untried != "" && !stuck && tries < 2; tries++ {
			set := w.trapAt(t, way)
			if way == StepSlow {
				w.planOvertaking(set, len(all)-i-1)
			}
			c, stuck, err = w.try(ctx, set)
			if err != nil {
				return stuck, err
			}
		}
		if c.Pipeline && !stuck {
			all = append(all, target{Step: t.Step, index: t.index})
		}
		left := len(all) - i - 1
		if rejectionsFollow := way == StepFails && !t.rejects; !stuck && (left > 0 || rejectionsFollow) {
			beforeIdle := left > 0 && all[i+1].idle && !t.idle
			stuck = !w.drained(ctx, c, t.Step, left, beforeIdle)
		}
		w.locked(func() { w.breaks.Cases = append(w.breaks.Cases, c) })
	}
	return stuck, nil
}

// StoppedSending is why a [Case] was not tried if an earlier one has stopped the application.
const StoppedSending = "the application had stopped sending"

// Settled is what the earlier copies of an application have shown of a fault, before they stopped sending.
type Settled struct {
	// Cases need not be tried again. Stops are those of them after which the sending stopped.
	Cases, Stops []Case
}

func (s Settled) has(label string, rejected bool) bool {
	return slices.ContainsFunc(s.Cases, func(c Case) bool { return c.Label == label && c.Rejected == rejected }) ||
		slices.ContainsFunc(s.Stops, func(c Case) bool { return c.Label == label })
}

// leftOver drops the targets that are settled. The steps of a process that has stopped come last, because
// they are likely to stop it again.
func (a *Application) leftOver(all []target) []target {
	all = slices.DeleteFunc(all, func(t target) bool { return a.Settled.has(t.Label(), t.rejects) })
	return ranked(all, func(t target) int {
		return count(a.Settled.Stops, func(c Case) bool { return strings.HasPrefix(c.Label, t.Process+": ") })
	})
}

// breakable leaves out the mail server, which has faults of its own, and what a step does not have.
func (a *Application) breakable(s Step, way string) bool {
	if s.idle && way == StepSlow { // no order waits for it
		return false
	}
	return s.Service != TheMailServer && (!s.Takes || comesAfter(way)) && (!s.NoReply || way != StepReplyLost) && a.chosenStep(s)
}

func (a *Application) chosen(label string) bool {
	return a.OnlyStep == "" || a.Equal.Label(a.OnlyStep) == label
}

func (a *Application) chosenStep(s Step) bool {
	return a.chosen(s.Label()) || s.Former != "" && a.chosen(Step{Process: s.Process, Name: s.Former}.Label())
}

func (w *stepWatch) trapAt(at target, way string) *trap {
	steps := w.breaks.Steps
	t := &trap{target: at, way: way, order: make(chan Placed, 1), sprung: make(chan struct{})}
	for j, earlier := range steps[:t.index] {
		switch {
		case earlier.Service != TheMailServer && t.polled && (j == 0 || earlier.Process == t.Process): // polling before that finds nothing
			t.needs = &steps[j]
		case earlier.Service == TheMailServer && earlier.Process == t.Process:
			t.mails++
		}
	}
	return t
}

// NoCustomerLeft is why a [Case] was not tried if the earlier ones have used all orders.
const NoCustomerLeft = "no customer was left; raise orders"

// try places one order with a trap. stuck is true if neither the step nor the email came.
func (w *stepWatch) try(ctx context.Context, t *trap) (c Case, stuck bool, err error) {
	c = Case{Label: t.Label(), Rejected: t.rejects}
	email, again := w.NextCustomer(), time.Duration(0)
	for _, p := range w.Supervisor.Processes() {
		if w.Equal.nameOf(p) != t.Process {
			continue
		}
		again = max(again, p.Again)
		if t.kills() && !p.Program.Kill {
			c.Untried = t.Process + " has kill: no"
			return c, false, nil
		}
	}
	if email == "" {
		c.Untried = NoCustomerLeft
		return c, false, nil
	}
	if t.idle {
		return w.tryIdle(ctx, t, email, again)
	}
	w.turn(email, t)
	order := w.Order(ctx)
	began := time.Now()
	t.order <- order
	taken := func() bool { return w.hasTaken(t) }
	served := func() bool { return closed(order.Done) && w.Served(email) }
	stuck = !w.within(ctx, w.Wait, func() bool { return taken() || served() })
	w.within(ctx, 2*afterwards, taken)
	if w.locked(func() { w.trap = nil }); !taken() {
		c.Untried = "the order did not reach this step"
		if stuck && len(w.breaks.tried()) > 0 {
			c.Untried = StoppedSending
		}
		return c, stuck, ctx.Err()
	}
	var second Placed
	missed := NoCustomerLeft
	if t.overtakes {
		second, missed = w.overtake(ctx, t, order, time.Since(began))
	}
	<-t.sprung
	c.By = t.taker()
	c.Pipeline = t.pipelined
	if errors.Is(t.err, os.ErrProcessDone) {
		t.err = nil // it has ended by itself at that moment
	}
	c.Customers, c.From, c.To = []string{email}, t.from, t.to
	c.Sends = w.isSender(t.Process)
	if slices.ContainsFunc(w.breaks.Steps[:t.index], Step.mayStoreOrder) || t.mayStoreOrder() && (comesAfter(t.way) || t.way == StepSlow) {
		c.Committed = []string{email}
	}
	if t.overtakes {
		c.Overtaker = second.Email
		c.Customers = append(c.Customers, second.Email)
		w.within(ctx, w.Wait, func() bool { return w.hasOutcome(second) }) // or its steps would spring the next trap
	}
	// An email that takes longer waits for a lease or a retry, and is awaited at the end of the run.
	w.within(ctx, again+2*time.Second, func() bool {
		_, succeeded := w.Customers.Order(email)
		void := closed(order.Done) && !succeeded && len(c.Committed) == 0
		return void || served()
	})
	// The steps of two orders cannot be told apart, so none of them shows that both are complete.
	w.within(ctx, afterwards-settling, func() bool { return !t.overtakes && served() && w.complete(t) })
	sleep.For(ctx, settling)
	if !t.overtakes && served() && w.hasRecorded(email) {
		c.Recorded = evidence.Now()
	}
	if t.way == StepSlow && t.instead == nil && w.commitsOrder(t.target) {
		c.NotOvertaken = missed
		c.Reader = w.readerOf(t.Step, max(t.from, t.overtakerEnded))
	}
	return c, !w.recovered(ctx), t.err
}

// hasRecorded reports whether the sender has steps after its last email, and has taken each since a customer's last copy.
func (w *stepWatch) hasRecorded(customer string) (has bool) {
	var sent int64
	for _, row := range w.Mail.Ledger() {
		if row.Stored && strings.EqualFold(row.Recipient, customer) {
			sent = max(sent, row.StoredAt)
		}
	}
	w.locked(func() {
		for _, s := range slices.Backward(w.breaks.Steps) {
			if s.Service == TheMailServer {
				return
			}
			if !w.isSender(s.Process) {
				continue
			}
			has = slices.ContainsFunc(w.seen, func(seen sighting) bool { return seen.call == s.call && seen.at > sent })
			if !has {
				return
			}
		}
	})
	return has
}

func (w *stepWatch) hasTaken(t *trap) (is bool) {
	w.locked(func() { is = t.taken })
	return is
}

func (w *stepWatch) isSender(process string) bool {
	return slices.ContainsFunc(w.breaks.Steps, func(s Step) bool { return s.Service == TheMailServer && s.Process == process })
}

// tryIdle breaks a write while no order is in progress. Then a customer orders. again is the pause between two starts
// of the process.
func (w *stepWatch) tryIdle(ctx context.Context, t *trap, email string, again time.Duration) (c Case, stuck bool, err error) {
	c = Case{Label: t.Label(), Rejected: t.rejects, Sends: w.isSender(t.Process)}
	w.turn("", t)
	w.within(ctx, again+2*longestIdle, func() bool { return w.hasTaken(t) })
	w.locked(func() { w.trap = nil })
	if !w.hasTaken(t) {
		c.Untried = "the process did not make this write again"
		return c, false, ctx.Err()
	}
	<-t.sprung
	c.By = t.taker()
	c.Pipeline = t.pipelined
	c.From, c.To = t.from, t.to
	if errors.Is(t.err, os.ErrProcessDone) {
		t.err = nil // it has ended by itself at that moment
	}
	if !w.recovered(ctx) {
		return c, true, t.err
	}
	c.Customers = []string{email}
	return c, !w.stillSends(ctx, email), t.err
}

// stillSends places an order without a trap. It is false if that succeeds, and its email does not come.
func (w *stepWatch) stillSends(ctx context.Context, email string) bool {
	w.turn(email, nil)
	order := w.Order(ctx)
	answered := w.within(ctx, w.Wait, func() bool { return w.hasOutcome(order) })
	sleep.For(ctx, afterwards)
	return answered
}

// hasOutcome reports whether an order has ended, and has either failed or got its emails.
func (w *stepWatch) hasOutcome(order Placed) bool {
	if !closed(order.Done) {
		return false
	}
	ended, succeeded := w.Customers.Order(order.Email)
	return w.Served(order.Email) || (ended && !succeeded)
}

// settling is the time for what follows the last step of an order.
const settling = 100 * time.Millisecond

// complete reports whether the order of a trap has taken all its steps, so that none of them can spring the next one.
func (w *stepWatch) complete(t *trap) (is bool) {
	w.locked(func() {
		is = !t.kills() && !slices.ContainsFunc(w.breaks.Steps, func(s Step) bool {
			seen := times(w.seen, s.call)
			if skipped := t.way == StepFails && s.call == t.call && s.rank() == bookkeeping; skipped {
				seen++
			}
			return s.Service != TheMailServer && seen <= s.nth
		})
	})
	return is
}

// drained waits until the job of a case can no longer spring the next trap, as it would after a slow start of
// its worker. The surest sign is the email of a later order. If the steps that are left need all customers, the
// process must repeat a request of its usual work. drained is false if the application has stopped sending.
//
// A process that has stopped may still make its idle writes. So beforeIdle asks for a later order even if the
// email of the case has arrived, or else the next case would be blamed.
func (w *stepWatch) drained(ctx context.Context, c Case, step Step, left int, beforeIdle bool) bool {
	done := len(c.Committed) == 0 || w.Served(c.Customers[0])
	if done && !beforeIdle {
		return true
	}
	if w.customersLeft() > left {
		return w.stillSends(ctx, w.NextCustomer())
	}
	if done || !slices.ContainsFunc(w.Supervisor.Processes(), func(p *application.Process) bool { return p.Name() == step.Process && (c.Sends || p.Ready == "") }) {
		return true
	}
	served := func() bool { return w.Served(c.Customers[0]) }
	w.within(ctx, w.Wait, func() (works bool) {
		w.locked(func() { works = w.worked[step.Process] > c.To })
		return works || served()
	})
	w.within(ctx, 2*time.Second, served)
	sleep.For(ctx, afterwards)
	return true
}

// noteWork learns the usual requests. Between two traps, it notes who makes one.
func (w *stepWatch) noteWork(s wire.Step) {
	request, usual := call{service: string(s.Protocol), name: s.Name}, false
	w.locked(func() {
		if len(w.breaks.Steps) > 0 {
			usual = w.requests[request] && (w.trap == nil || w.trap.taken)
		} else if len(w.requests) < mostKept {
			w.requests[request] = true
		}
	})
	if usual {
		process := w.Equal.nameOf(w.owner(s.Conn))
		w.locked(func() { w.worked[process] = evidence.Now() })
	}
}

// recovered reports whether the processes that serve a port answer again.
func (w *stepWatch) recovered(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, w.Wait)
	defer cancel()
	return w.Supervisor.AwaitReady(ctx) == nil
}
