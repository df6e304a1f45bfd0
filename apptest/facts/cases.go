package facts

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// Case is one step or service that a fault breaks, or one chain of a schedule.
type Case struct {
	faults.Case
	fault string
	steps []faults.Step // all of an order
	at    int           // in steps; -1 for a service or a chain
	story string        // of a chain
	// statement counts from 1 in [faults.Breaks.Statements]. That one is then among the steps.
	statement int
	idle      bool          // the step is a write that its process also makes without an order; it is the last of steps
	backoff   time.Duration // see [record.Record.Backoff]
}

// AllCases includes those that were not tried.
func (r *Record) AllCases() (all []Case) {
	if r.Breaks == nil {
		return nil
	}
	for _, c := range r.Breaks.Cases {
		labelled := func(s faults.Step) bool { return s.Label() == c.Label }
		p := Case{Case: c, fault: r.Fault, backoff: r.Backoff, steps: r.Breaks.Steps, at: slices.IndexFunc(r.Breaks.Steps, labelled)}
		if i := slices.IndexFunc(r.Breaks.Statements, labelled); i >= 0 {
			s := r.Breaks.Statements[i]
			p.at, p.statement = min(max(s.After, 0), len(p.steps)), i+1
			p.steps = slices.Insert(slices.Clone(p.steps), p.at, s)
		}
		if i := slices.IndexFunc(r.Breaks.Idle, labelled); i >= 0 {
			p.at, p.idle = len(p.steps), true
			p.steps = append(slices.Clone(p.steps), r.Breaks.Idle[i])
		}
		all = append(all, p)
	}
	return all
}

func (r *Record) injectedCases() []Case {
	return slices.DeleteFunc(r.AllCases(), func(c Case) bool { return c.Untried != "" })
}

// LosesStepReplies reports whether the fault of the run lets steps take place, and drops their replies.
func LosesStepReplies(fault string) bool { return fault == faults.StepReplyLost }

// Met reports whether a customer's order met the case.
func (p Case) Met(recipient string) bool { return met(p.Customers, recipient) }

// AtStep is false for a service or a chain.
func (p Case) AtStep() bool { return p.at >= 0 }

// StepName is that of the broken step, without the number that tells equal ones apart.
func (p Case) StepName() string { return unnumbered(p.steps[p.at].Name) }

// FormerName is [Case.StepName] in earlier releases.
func (p Case) FormerName() string {
	return unnumbered(cmp.Or(p.steps[p.at].Former, p.steps[p.at].Name))
}

// AtStatement reports whether a read, or a write within a transaction, was broken.
func (p Case) AtStatement() bool { return p.statement > 0 }

// Row is the broken step or statement.
func (p Case) Row() faults.Step { return p.steps[p.at] }

// Position is the number of steps before the broken one.
func (p Case) Position() int { return p.at }

// Idle reports whether the step was broken before its customer ordered, while its process had nothing to do.
func (p Case) Idle() bool { return p.idle }

// ByPosition sorts cases as they follow each other in an order.
func ByPosition(a, b Case) int {
	within := func(p Case) int { return cmp.Or(p.statement, math.MaxInt) }
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(within(a), within(b)))
}

// InOrder reports whether the broken step is one of the process that takes the orders.
func (p Case) InOrder() bool {
	ofAnOrder := p.AtStep() && !p.Backlog && !p.idle
	return ofAnOrder && p.Process() == p.steps[0].Process
}

// Slow reports whether the step was only delayed.
func (p Case) Slow() bool { return p.fault == faults.StepSlow }

// Kills reports whether the process was killed at the step.
func (p Case) Kills() bool {
	return p.fault == faults.KilledBeforeStep || p.fault == faults.KilledAfterStep
}

// Fails reports whether the process got an error for the step.
func (p Case) Fails() bool { return p.fault == faults.StepFails || p.fault == faults.StepReplyLost }

// Publishes reports whether the broken step hands a message to RabbitMQ or Kafka.
func (p Case) Publishes() bool {
	return p.AtStep() && slices.Contains([]string{"RabbitMQ publish", "Kafka Produce"}, p.FormerName())
}

// Refused reports whether a broker refused the step's message on an open connection.
func (p Case) Refused() bool { return p.Rejected && p.Publishes() }

// SplitsOrder reports whether the record proves that a case [Case.InOrder] came between the write of an order and that
// of its email. The step may instead be that of an outbox's relay: one whose database no proxy sees, or one that runs
// in the process that takes the orders, and there makes a second write.
func (p Case) SplitsOrder(o record.Order) bool {
	switch {
	case failed(o): // it has waited for the step
		return true
	case len(p.Committed) == 0:
		return false
	case o.To < p.From, p.Refused():
		writes := Filter(p.steps, func(s faults.Step) bool { return s.InDatabase() && s.Process == p.Process() })
		return len(writes) == 1
	}
	return true
}

// skipsStep reports whether the broken step did not take place.
func (p Case) skipsStep() bool {
	return p.fault == faults.KilledBeforeStep || p.fault == faults.StepFails
}

// DelaysCommit reports whether the case held back what an order writes to its database.
func (p Case) DelaysCommit() bool { return p.Slow() && p.InOrder() && p.steps[p.at].InDatabase() }

// PassedByReader reports whether a reader asked for the rows beyond its position while the commit of an order was held,
// and no queue can have had the order's job before that commit.
func (p Case) PassedByReader() bool {
	isQueue := func(s faults.Step) bool { return !s.InDatabase() }
	return p.Reader != "" && p.DelaysCommit() && !slices.ContainsFunc(p.steps[:p.at], isQueue)
}

// ReaderQuery returns the query that has read from a position, and its process.
func (p Case) ReaderQuery() (process, query string) {
	process, query, _ = strings.Cut(p.Reader, ": ")
	return process, query
}

// Overtakes reports whether a customer ordered while the step of another one was held.
func (p Case) Overtakes(recipient string) bool {
	return p.Overtaker != "" && strings.EqualFold(p.Overtaker, recipient)
}

// FailsBeforeCommit reports whether the database failed a request while it had stored nothing of the order.
func (p Case) FailsBeforeCommit() bool {
	return p.fault == faults.StepFails && p.Row().InDatabase() && len(p.Committed) == 0
}

// FirstStep reports whether no step of an order was seen before the broken one.
func (p Case) FirstStep() bool { return p.at == 0 }

func unnumbered(step string) string {
	name, _, _ := strings.Cut(step, " #")
	return name
}

func met(customers []string, recipient string) bool {
	return slices.ContainsFunc(customers, func(customer string) bool { return strings.EqualFold(customer, recipient) })
}

// CaseOf returns the case that met a customer's order.
func (r *Record) CaseOf(recipient string) (Case, bool) {
	if r.Schedule != nil {
		return caseOfChain(r, recipient)
	}
	return Find(r.injectedCases(), func(c Case) bool { return c.Met(recipient) })
}

// LastCaseBefore returns the last case that began before a customer's order, or else the first one.
func (r *Record) LastCaseBefore(recipient string) Case {
	cases := r.injectedCases()
	last, i := cases[0], slices.IndexFunc(r.Orders, func(o record.Order) bool { return o.Email == recipient })
	for _, c := range cases {
		if i < 0 || c.From <= r.Orders[i].From {
			last = c
		}
	}
	return last
}

// neighbour returns the step before (-1) or after (1) this one in the same process.
func (p Case) neighbour(direction int) (faults.Step, bool) {
	for i := p.at + direction; !p.idle && i >= 0 && i < len(p.steps); i += direction {
		if p.steps[i].Process == p.steps[p.at].Process {
			return p.steps[i], true
		}
	}
	return faults.Step{}, false
}

// String says what happens. A kill after one step and one before the next have the same words.
func (p Case) String() string {
	if !p.AtStep() {
		return cmp.Or(p.story, p.Label+" "+faults.ServiceIs(p.fault))
	}
	s := p.steps[p.at]
	switch {
	case p.Kills():
		return p.Taker() + " is killed " + p.momentOfKill()
	case p.fault == faults.StepReplyLost:
		return fmt.Sprintf("%s gets no reply to %s", p.Taker(), p.unanswered())
	case p.Refused():
		return fmt.Sprintf("the broker refuses %s of %s", s.Name, p.Taker())
	case p.Rejected:
		return fmt.Sprintf("%s of %s fails, and the connection stays open", s.Name, p.Taker())
	case p.fault == faults.StepFails:
		return fmt.Sprintf("%s of %s fails", s.Name, p.Taker())
	}
	return fmt.Sprintf("%s of %s is slow", s.Name, p.Taker())
}

// Past is [Case.String] in the past tense, and "" for a chain.
func (p Case) Past() string {
	switch {
	case p.fault == faults.ServiceRestarted:
		return p.Label + " was restarted"
	case p.fault == faults.ServiceUnreachable:
		return p.Label + " was unreachable"
	case p.fault == faults.ServicePaused:
		return p.Label + " was paused"
	case p.fault == faults.ServiceLongOutage:
		return fmt.Sprintf("%s was down for %.0f s", p.Label, p.backoff.Seconds())
	case p.fault == faults.ServiceLongPause:
		return fmt.Sprintf("%s was paused for %.0f s", p.Label, p.backoff.Seconds())
	case !p.AtStep():
		return ""
	}
	s := p.steps[p.at]
	switch {
	case p.Kills():
		return p.Taker() + " was killed " + p.momentOfKill()
	case p.fault == faults.StepReplyLost:
		return fmt.Sprintf("%s got no reply to %s", p.Taker(), p.unanswered())
	case p.Refused():
		return fmt.Sprintf("the broker refused %s of %s", s.Name, p.Taker())
	case p.fault == faults.StepFails:
		return fmt.Sprintf("%s of %s failed", s.Name, p.Taker())
	}
	return fmt.Sprintf("%s of %s was slow", s.Name, p.Taker())
}

// unanswered names the requests whose replies were lost.
func (p Case) unanswered() string {
	if p.Pipeline {
		return "the pipeline with " + p.Row().Name
	}
	return p.Row().Name
}

func (p Case) momentOfKill() string {
	name := p.steps[p.at].Name
	if p.fault == faults.KilledBeforeStep {
		if before, ok := p.neighbour(-1); ok {
			return "between " + before.Name + " and " + name
		}
		return "before " + name
	}
	if next, ok := p.neighbour(1); ok {
		return "between " + name + " and " + next.Name
	}
	return "after " + name
}

// BeforeQueue reports whether the case came after the order's write to its database, and before a queue had its job.
func (p Case) BeforeQueue() bool {
	enqueue := slices.IndexFunc(p.steps, func(s faults.Step) bool { return !s.InDatabase() })
	if enqueue <= 0 || p.steps[enqueue].Service == faults.TheMailServer || p.steps[enqueue].Process != p.steps[0].Process {
		return false
	}
	return p.at < enqueue || p.at == enqueue && p.skipsStep()
}

// Process is that of the broken step, "" for a service or a chain.
func (p Case) Process() string {
	if p.at < 0 {
		return ""
	}
	return p.steps[p.at].Process
}

// Taker is the process that took the broken step. [Case.Process] stands for all that are equal to it.
func (p Case) Taker() string { return cmp.Or(p.By, p.Process()) }

// CutShort reports whether the case may have kept its process from one of its steps.
func (p Case) CutShort() bool {
	_, more := p.neighbour(1)
	return more || p.skipsStep() || p.steps[p.at].NoReply
}

var (
	StepFaults    = faults.FamilySteps.Names()
	ServiceFaults = faults.FamilyServices.Names()
)

// Traits returns the row of a fault: see [faults.Of].
func Traits(fault string) faults.Kind { return faults.Of(fault) }

// Watched reports whether a fault needs the services behind proxies.
func Watched(fault string) bool {
	return slices.Contains([]faults.Family{faults.FamilySteps, faults.FamilyServices, faults.FamilyCustomersAtSteps}, faults.Of(fault).Family)
}

// Chains returns those of a schedule in which a fault took effect.
func (r *Record) Chains() []faults.Met {
	if r.Breaks == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Breaks.Chains), func(m faults.Met) bool { return len(m.Faults) == 0 })
}

// ChainOf returns the chain that met a customer's order. With a workload, the last one may have met each.
func (r *Record) ChainOf(recipient string) (faults.Met, bool) {
	for _, m := range slices.Backward(r.Chains()) {
		if len(r.Orders) == 0 || met(m.Customers, recipient) {
			return m, true
		}
	}
	return faults.Met{}, false
}

// caseOfChain is a whole chain as one case.
func caseOfChain(r *Record, recipient string) (Case, bool) {
	m, ok := r.ChainOf(recipient)
	if !ok {
		return Case{}, false
	}
	p := Case{Case: faults.Case{Customers: m.Customers, From: m.Faults[0].From}, at: -1, story: m.Story()}
	for _, c := range r.injectedCases() {
		p.Committed = append(p.Committed, c.Committed...)
	}
	for _, f := range m.Faults {
		p.From, p.To = min(p.From, f.From), max(p.To, f.To)
	}
	return p, true
}

// Gap is a step that a fault has not met.
type Gap struct{ Fault, Label, Why string }

// StepsAfterSend returns the labels of the steps that a sender takes in a service after it has handed over an email.
func StepsAfterSend(breaks *record.Breaks, service string) (labels []string) {
	if breaks == nil {
		return nil
	}
	var senders []string
	for _, s := range breaks.Steps {
		if s.Service == faults.TheMailServer {
			senders = append(senders, s.Process)
		} else if s.Service == service && slices.Contains(senders, s.Process) {
			labels = append(labels, s.Label())
		}
	}
	return labels
}

// UncancelledSteps returns the steps at which nobody cancelled.
func UncancelledSteps(breaks *record.Breaks, fault string) (gaps []Gap) {
	if breaks == nil {
		return nil
	}
	for _, text := range breaks.Uncancelled {
		process, rest, _ := strings.Cut(text, ": ")
		step, why, _ := strings.Cut(rest, ": ")
		gaps = append(gaps, Gap{fault, process + ": " + step, why})
	}
	return gaps
}

// CommitsNotOvertaken returns the slow commits that no second order has overtaken.
func CommitsNotOvertaken(r *Record) (gaps []Gap) {
	for _, c := range r.injectedCases() {
		if c.NotOvertaken != "" {
			gaps = append(gaps, Gap{r.Fault, c.Label + " with a second order that overtakes it", c.NotOvertaken})
		}
	}
	return gaps
}

// StepRow is one step in all runs. Each run learns its own steps, so one may lack it, or count it as #2.
type StepRow struct {
	faults.Step
	id     string
	idle   bool
	Labels map[string]string // by fault
}

// SendsEmail reports whether the step is the hand-over to the mail server.
func (s StepRow) SendsEmail() bool { return s.Service == faults.TheMailServer }

// SlowBacklog is the fault in which each email is a little slow, and their sum is long.
const SlowBacklog = faults.SlowBacklog

// NoCustomerLeft is the reason of a gap that more orders would close.
const NoCustomerLeft = faults.NoCustomerLeft

// StepRows merges the steps of the runs: one that only a later run has seen stands behind the one that it
// followed there. runs counts the faults that have learned steps.
func StepRows(records []record.Record) (rows []StepRow, runs int) {
	var learned []string
	for _, r := range records {
		if r.Breaks == nil || len(r.Breaks.Steps) == 0 {
			continue
		}
		at, before := -1, map[string]int{}
		learned = append(learned, r.Fault)
		for n, s := range slices.Concat(r.Breaks.Steps, r.Breaks.Idle) {
			idle := n >= len(r.Breaks.Steps)
			id := unnumbered(s.Label())
			if len(r.Orders) > 0 { // with a workload, steps with the same name are one
				id += "\n" + s.Detail
			}
			before[id]++
			id += fmt.Sprint("\n", before[id])
			same := func(known StepRow) bool { // a write of a timer may look like a step in another run
				return known.id == id || (idle || known.idle) && known.Label() == s.Label()
			}
			if i := slices.IndexFunc(rows, same); i >= 0 {
				at = i
			} else {
				at++
				rows = slices.Insert(rows, at, StepRow{Step: s, id: id, idle: idle, Labels: map[string]string{}})
			}
			rows[at].Labels[r.Fault] = s.Label()
		}
	}
	return rows, len(distinct(learned))
}
