package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/wire"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// Chain is faults that meet one order. Each waits for its moment from when the one before it begins.
// So it comes while that one lasts, or while the application deals with it.
type Chain struct {
	// Customers order one after the other, and the faults aim at the one in the middle. 0 means one.
	Customers int    `json:"customers,omitempty"`
	Faults    []Link `json:"faults"`
}

// Link is a fault of [All] that has [Kind.Once], in a [Chain].
type Link struct {
	Name string `json:"name"`
	// Target is the process or service to break, or the label of a step. No label means any step.
	Target string `json:"target,omitempty"`
	// Skip is how many steps or emails that fit pass first.
	Skip int `json:"skip,omitempty"`
	// A fault that needs no step or email begins After a time, or when the mail server has stored the email.
	// WhenStored also chooses the later moment of a fault that has [Kind.AfterStoring].
	After      script.Duration `json:"after,omitzero"`
	WhenStored bool            `json:"when_stored,omitempty"`
	Lasts      script.Duration `json:"lasts,omitzero"`
}

func (l Link) String() string {
	text := l.Name
	if l.Target != "" {
		text += " (" + l.Target + ")"
	}
	if l.Lasts > 0 {
		text += fmt.Sprintf(" for %.1f s", l.Lasts.D().Seconds())
	}
	return text
}

// Met is what a [Chain] has done.
type Met struct {
	Customers []string `json:"customers,omitempty"`
	Faults    []Struck `json:"faults,omitempty"`
}

// Struck is a [Link] that took effect. Its Target names the step that it met.
type Struck struct {
	Link
	Text string `json:"text"`
	From int64  `json:"from"`
	To   int64  `json:"to"`
}

// Story says what happened, in one sentence.
func (m Met) Story() string {
	var story strings.Builder
	for i, f := range m.Faults {
		if i > 0 {
			story.WriteString(map[bool]string{true: "; meanwhile ", false: "; then "}[m.Faults[i-1].Lasts > 0 && f.From < m.Faults[i-1].To])
		}
		story.WriteString(f.Text)
	}
	return story.String()
}

// nextMoment is how long a chain waits for the moment of a fault, besides the pause of a process
// between two starts. A retry that comes later meets no fault.
const nextMoment = 8 * time.Second

// Chained returns the fault that injects the chains one after the other. Each of their links must name
// a fault that has [Kind.Once]. proxies says that the services stand behind some.
func Chained(chains []Chain, proxies bool) Kind {
	inject := func(ctx context.Context, r *armed) (Witness, error) {
		all := &chaining{stepWatch: newStepWatch(r), steps: newStepFilter(), kinds: map[string]Kind{}}
		for _, k := range table {
			all.kinds[k.Name] = k
		}
		if proxies {
			r.Proxies.Watch(wire.Hooks{Before: all.hook(false), After: all.hook(true), Unseen: all.hooks().Unseen})
			defer r.Proxies.Watch(wire.Hooks{})
		}
		return all.run(ctx, chains)
	}
	return Kind{Advice: Advice{keepAndRetry, NoteEach}, Make: func(a *Application, p Params) Outage { return arm(a, p, nil, inject) }}
}

// chaining is the chains of a run. The mutex of stepWatch guards it, its chains and their strikes.
type chaining struct {
	*stepWatch
	kinds     map[string]Kind
	steps     *stepFilter
	waiting   *strike // for a step
	ordered   []string
	cancelled []string
}

func (a *chaining) run(ctx context.Context, chains []Chain) (w Witness, err error) {
	if a.Order != nil {
		sleep.For(ctx, idleFor) // shows what polling and heartbeats look like
	}
	var stories []string
	for i, plan := range chains {
		c := &chain{chaining: a, plan: plan, id: fmt.Sprintf("%s-%d", a.ID, i+1), busy: map[string]bool{}}
		err = c.run(ctx)
		a.locked(func() { a.breaks.Chains = append(a.breaks.Chains, c.met) })
		if w.Count += len(c.met.Faults); len(c.met.Faults) > 0 {
			stories = append(stories, c.met.Story())
		}
		if err != nil || !a.recovered(ctx) {
			break
		}
	}
	var breaks Breaks
	a.locked(func() { breaks = a.breaks })
	a.Broken(breaks)
	w.Text = strings.Join(stories, ". ")
	return w, cmp.Or(ctx.Err(), err)
}

// chain is a [Chain] in progress.
type chain struct {
	*chaining
	plan Chain
	id   string
	aim  string // the customer, "" with a workload

	// Faults wait for their moments until open ends. One that has begun goes on until ctx ends.
	ctx, open context.Context
	working   sync.WaitGroup

	strikes []*strike
	active  int             // faults that have begun and not ended, or that wait for a time
	changed time.Time       // a fault last began or ended
	busy    map[string]bool // what is broken now, and cannot be broken twice
	met     Met
	err     error
}

func (c *chain) run(ctx context.Context) error {
	open, stop := context.WithCancel(ctx)
	defer stop()
	c.ctx, c.open = ctx, open
	served, affected := c.begin()
	again := time.Duration(0)
	for _, p := range c.Supervisor.Processes() {
		again = max(again, p.Again)
	}
	c.locked(func() { c.changed = time.Now() })
	for !c.finished(served, again) && sleep.For(ctx, glance) {
	}
	c.locked(func() { c.waiting = nil; stop() })
	c.working.Wait()
	if c.Order != nil { // an email that takes longer is awaited at the end of the run
		c.within(ctx, again+2*time.Second, served)
		sleep.For(ctx, afterwards)
	}
	c.conclude(affected)
	return c.err
}

// begin places the orders, and arms the first fault. affected are the customers whose emails are on their way.
func (c *chain) begin() (served func() bool, affected []string) {
	if c.Order == nil {
		c.arm(0)
		return func() bool { return c.Ordered() && c.stored() >= len(c.Usual) }, nil
	}
	affected = slices.DeleteFunc(slices.Clone(c.ordered), c.Served)
	var orders []Placed
	for i, n := 0, max(1, c.plan.Customers); i < n && c.NextCustomer() != ""; i++ {
		c.locked(func() { c.ordered = append(c.ordered, c.NextCustomer()) })
		if i == n/2 {
			c.aim = c.NextCustomer()
			c.arm(0)
		}
		order := c.Order(c.ctx)
		orders, c.met.Customers = append(orders, order), append(c.met.Customers, order.Email)
		c.within(c.ctx, 2*time.Second, func() bool { return closed(order.Done) })
	}
	return func() bool {
		return !slices.ContainsFunc(orders, func(o Placed) bool { return !closed(o.Done) || !c.Served(o.Email) && c.awaits(o.Email) })
	}, append(affected, c.met.Customers...)
}

// awaits reports whether an email is on its way to a customer whose order has ended.
func (c *chain) awaits(customer string) (is bool) {
	_, succeeded := c.Customers.Order(customer)
	c.locked(func() { is = (succeeded || c.steps.stored[customer]) && !slices.Contains(c.cancelled, customer) })
	return is
}

// finished reports that no more fault will find its moment.
func (c *chain) finished(served func() bool, again time.Duration) bool {
	var active, all bool
	var idle time.Duration
	done := served()
	c.locked(func() {
		if !done && c.Order == nil && !c.Ordered() {
			c.changed = time.Now()
		}
		active, idle = c.active > 0, time.Since(c.changed)
		all = len(c.strikes) == len(c.plan.Faults) && c.strikes[len(c.strikes)-1].From != 0
	})
	return !active && (all || done && idle > 2*afterwards || idle > nextMoment+again)
}

// conclude notes the faults that took effect, and those of them that excuse a duplicate.
func (c *chain) conclude(affected []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	struck := slices.DeleteFunc(c.strikes, func(s *strike) bool { return s.Text == "" })
	committed := slices.DeleteFunc(slices.Clone(c.met.Customers), func(customer string) bool { return !c.steps.stored[customer] })
	for _, s := range struck {
		c.met.Faults = append(c.met.Faults, s.Struck)
		// The events of a process say what its sender could know, unless another fault has held it up.
		aim := s.once.Aim
		if s.cancels || aim != AtStep && aim != AtService && (aim != AtSender && aim != AtProcess || len(struck) == 1) {
			continue
		}
		label := s.Target
		if aim == AtSender || aim == AtProcess {
			label += ": " + s.Name
		}
		c.breaks.Cases = append(c.breaks.Cases, Case{
			Label: label, OfService: aim == AtService,
			Customers: affected, Committed: committed, From: s.From, To: s.To, Sends: true, Backlog: c.Order == nil, Queues: c.queuesOf(label),
		})
	}
}

// strike is a [Link] in progress.
type strike struct {
	Struck // Text is "" until it has taken effect
	*chain
	rules   *armed
	once    Once
	cancels bool
	next    int
	passed  []string // the labels of the steps that it has skipped
}

// arm lets a fault of the chain wait for its moment.
func (c *chain) arm(i int) {
	if i == len(c.plan.Faults) || c.open.Err() != nil {
		return
	}
	k := c.kinds[c.plan.Faults[i].Name]
	s := &strike{Struck: Struck{Link: c.plan.Faults[i]}, chain: c, once: *k.Once, cancels: k.Field == FieldCancel, next: i + 1}
	s.rules = &armed{Application: c.Application, Params: c.Params, ids: map[string]bool{}}
	s.rules.ID = fmt.Sprintf("%s-%d", c.id, i+1)
	c.locked(func() { c.strikes = append(c.strikes, s) })
	s.once.arm(s)
}

// beside runs a part of the fault that the chain waits for.
func (s *strike) beside(do func()) {
	s.count(1)
	s.working.Go(func() {
		defer s.count(-1)
		do()
	})
}

func (s *strike) count(active int) {
	s.locked(func() {
		s.active, s.changed = s.active+active, time.Now()
		s.From, s.To = cmp.Or(s.From, evidence.Now()), evidence.Now()
	})
}

// begins notes that the fault takes effect, and arms the next one. The application must not have noticed it yet.
func (s *strike) begins(format string, values ...any) {
	s.locked(func() { s.Text = fmt.Sprintf(format, values...) })
	s.passOn()
}

// passOn arms the next fault.
func (s *strike) passOn() { s.arm(s.next) }

// failed keeps an error of the harness, which ends the run.
func (s *strike) failed(err error) {
	s.locked(func() { s.err = errors.Join(s.err, err) })
}

// take reports whether nothing else breaks the target now. free gives it back.
func (s *strike) take(target string) (free func(), ok bool) {
	s.locked(func() { ok, s.busy[target] = !s.busy[target], true })
	return func() { s.locked(func() { delete(s.busy, target) }) }, ok
}
