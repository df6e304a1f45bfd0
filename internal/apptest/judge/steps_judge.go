package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// reconnecting is how long after a service is back a client may still find its connection closed.
const reconnecting = 5 * time.Second

// cases returns those that were broken.
func (r *Run) cases() []faults.Case {
	if r.Breaks == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Breaks.Cases), func(c faults.Case) bool { return c.Untried != "" })
}

// excusedByCase reports whether a duplicate is one that a case excuses for an email in progress: see [excuses].
func (h *history) excusedByCase(first, second row) bool {
	copies := slices.DeleteFunc(slices.Clone(h.of[RecipientOf(first)]), func(a row) bool {
		return !a.Stored || a.From >= first.From || shape(a.Subject) != shape(first.Subject)
	})
	copies = append(copies, first)
	return slices.ContainsFunc(h.cases, func(c faults.Case) bool {
		if record.BrokeService(c) {
			c.To += reconnecting.Nanoseconds()
		}
		at := len(copies) - 1 // the copy that the case has met
		for at > 0 && copies[at].From >= c.From {
			at--
		}
		a := copies[at]
		sending := (c.Backlog || c.Sends && a.From <= c.To) && (a.To == 0 || Since(c.From, a.To) < noting)
		return second.From >= c.From && len(copies)-at <= excuses(c) && (sending || met(c, RecipientOf(first))) && !h.byRetry(c, first, second)
	})
}

// excuses is how many duplicates of an email a case excuses. Each queue of a broker may deliver it again.
func excuses(c faults.Case) int { return max(1, c.Queues) }

func met(c faults.Case, recipient string) bool {
	return slices.ContainsFunc(c.Customers, func(customer string) bool { return strings.EqualFold(customer, recipient) })
}

// halfDone returns the customers whose order failed after a service had stored something for it, and
// who have no email. Only expect can say whether they should have one.
func (t *tally) halfDone() (customers []string) {
	r := t.record
	if t.Expect || r.Silence != nil {
		return nil
	}
	committed := slices.Clone(r.Committed)
	for _, c := range t.history.cases {
		committed = append(committed, c.Committed...)
	}
	for _, o := range r.Orders {
		if !r.confirmed(o) && slices.Contains(committed, o.Email) && len(t.emails[o.Email]) == 0 && !r.excuses(row{Recipient: o.Email}) {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// Remedies for what a broken step shows.
const (
	useOutbox = "Write the email into a table of the order's database, in the order's transaction, and let a worker send it or pass it to the queue from there " +
		"(the outbox pattern). A job queue in that database does the same only if the job is written in that transaction."
	enqueueInside = "The job is in the queue before its order is committed. " + useOutbox
	keepUntilSent = "A worker took the job, and no worker sent its email afterwards. Keep the job in the queue, or in its list of running jobs, until the mail server has accepted the email. " +
		"Give it a time limit after which a worker gets it again."
	lookForStopped = "Look in the logs for a worker that has stopped or hangs. After an error of a service, it must connect again and go on, or end so that it is started again. " +
		"A lock or a running job that a dead worker leaves behind must expire."
	addExpect = `Add expect to the file: a command that prints the recipient of each order that exists, such as expect: psql -Atc "select email from orders". Then mailproof can decide.`
)

// place is where a case broke the application.
type place struct {
	faults.Case
	fault string
	steps []faults.Step
	at    int    // in steps; -1 for a service
	story string // of a chain of a schedule
}

// placeOf returns the case that met a customer's order.
func (r *Run) placeOf(recipient string) (place, bool) {
	if r.Schedule != nil {
		return r.placeInChain(recipient)
	}
	for _, c := range r.cases() {
		if met(c, recipient) {
			return r.place(c), true
		}
	}
	return place{}, false
}

func (r *Run) place(c faults.Case) place {
	return place{c, r.Fault, r.Breaks.Steps, slices.IndexFunc(r.Breaks.Steps, func(s faults.Step) bool { return s.Label() == c.Label }), ""}
}

// neighbour returns the step before (-1) or after (1) this one in the same process.
func (p place) neighbour(direction int) (faults.Step, bool) {
	for i := p.at + direction; i >= 0 && i < len(p.steps); i += direction {
		if p.steps[i].Process == p.steps[p.at].Process {
			return p.steps[i], true
		}
	}
	return faults.Step{}, false
}

// String says what happened. A kill after one step and one before the next have the same words.
func (p place) String() string {
	if p.story != "" {
		return p.story
	}
	if p.at < 0 {
		return p.Label + " " + faults.ServiceIs(p.fault)
	}
	s := p.steps[p.at]
	switch p.fault {
	case faults.KilledBeforeStep:
		if before, ok := p.neighbour(-1); ok {
			return fmt.Sprintf("%s is killed between %s and %s", s.Process, before.Name, s.Name)
		}
		return fmt.Sprintf("%s is killed before %s", s.Process, s.Name)
	case faults.KilledAfterStep:
		if next, ok := p.neighbour(1); ok {
			return fmt.Sprintf("%s is killed between %s and %s", s.Process, s.Name, next.Name)
		}
		return fmt.Sprintf("%s is killed after %s", s.Process, s.Name)
	case faults.StepReplyLost:
		return fmt.Sprintf("%s gets no reply to %s", s.Process, s.Name)
	case faults.StepFails:
		return fmt.Sprintf("%s of %s fails", s.Name, s.Process)
	}
	return fmt.Sprintf("%s of %s is slow", s.Name, s.Process)
}

// beforeQueue reports whether the case came after the order's write to its database, and before a queue had its job.
func (p place) beforeQueue() bool {
	enqueue := slices.IndexFunc(p.steps, func(s faults.Step) bool { return !s.InDatabase() })
	if enqueue <= 0 || p.steps[enqueue].Service == faults.TheMailServer || p.steps[enqueue].Process != p.steps[0].Process {
		return false
	}
	return p.at < enqueue || p.at == enqueue && (p.fault == faults.KilledBeforeStep || p.fault == faults.StepFails)
}

func (r *Run) orderFailed(customer string) bool {
	return slices.ContainsFunc(r.Orders, func(o record.Order) bool { return o.Email == customer && o.Failed != "" })
}

// lastBefore returns the last case that began before a customer's order, or else the first one.
func (r *Run) lastBefore(recipient string) place {
	cases := r.cases()
	last, i := cases[0], slices.IndexFunc(r.Orders, func(o record.Order) bool { return o.Email == recipient })
	for _, c := range cases {
		if i < 0 || c.From <= r.Orders[i].From {
			last = c
		}
	}
	return r.place(last)
}

// suspects are the cases of a workload that may have lost an email which none of them is known to have met.
func (r *Run) suspects() []faults.Case {
	if len(r.Orders) > 0 {
		return nil
	}
	return r.cases()
}

func withStep(command, label string) string {
	return command + " --step '" + strings.ReplaceAll(label, "'", `'\''`) + "'"
}

var (
	StepFaults    = []string{faults.KilledBeforeStep, faults.KilledAfterStep, faults.StepReplyLost, faults.StepFails, faults.StepSlow}
	ServiceFaults = []string{faults.ServiceRestarted, faults.ServiceUnreachable, faults.ServicePaused}
)

// Watched reports whether a fault needs the services behind proxies.
func Watched(fault string) bool {
	return slices.Contains(StepFaults, fault) || slices.Contains(ServiceFaults, fault) || fault == faults.CancelledAtStep
}

// NoOrder is why the steps of an order cannot be broken.
const NoOrder = "it needs order instead of workload"

// process is that of the broken step, "" for a service or a chain.
func (p place) process() string {
	if p.at < 0 {
		return ""
	}
	return p.steps[p.at].Process
}

// cutShort reports whether the case may have kept its process from one of its steps.
func (p place) cutShort() bool {
	_, more := p.neighbour(1)
	return more || p.fault == faults.KilledBeforeStep || p.fault == faults.StepFails || p.steps[p.at].NoReply
}

// whyMissing explains the loss of an email that met this case; false if the case does not explain it.
func (p place) whyMissing(orderFailed bool, usual string) (cause, bool) {
	detail := p.String() + ": the order exists, and its email does not come"
	switch {
	case p.at < 0 && orderFailed:
		return because(dualWrite, detail, useOutbox), true
	case p.at < 0:
		return because(lostInOutage, detail, "Which step lost it is not known. "+usual).in(p.Label), true
	}
	takesOrders := !p.Backlog && p.process() == p.steps[0].Process
	switch {
	case p.fault == faults.StepSlow: // nothing failed, so something was too early
		return queuedEarly(detail).in(p.process()), takesOrders && p.at > 0 && p.steps[p.at].InDatabase()
	case takesOrders && (orderFailed || !p.Sends || p.beforeQueue()):
		return because(dualWrite, detail, useOutbox).in(p.process()), p.cutShort()
	}
	return because(jobLost, detail, keepUntilSent).in(p.process()), true
}

// whyMissingInCase names the case that met the order, or else the last one before it.
func (t *tally) whyMissingInCase(recipient string) cause {
	r := t.record
	p, ok := r.placeOf(recipient)
	switch suspects := r.suspects(); {
	case ok:
	case len(suspects) == 1:
		p = r.place(suspects[0])
	case len(suspects) > 1:
		return because(lostUnexplained, "nothing shows which of the broken steps or services had it",
			"Break one at a time with --step, or write order instead of workload: then each has a customer of its own.")
	default:
		return because(lostUnexplained, "it was not ordered during a fault; the last one before was: "+r.lastBefore(recipient).String(), lookForStopped)
	}
	if c, explains := p.whyMissing(r.orderFailed(recipient), r.IfLost); explains {
		return c
	}
	return t.unexplained(p.String() + ", but nothing shows that this lost the email")
}

// inCase adds to a cause the case that met its order.
func (t *tally) inCase(recipient string, c cause) cause {
	if p, ok := t.record.placeOf(recipient); ok {
		c.place, c.detail = p.process(), p.String()+": "+c.detail
	}
	return c
}

func (t *tally) checkHalfDone() (all []finding) {
	c := because(dualWrite, "the order failed after a write was committed, and no email came. If the order exists, its email is lost", addExpect)
	c.title = "The order may be committed before its email is stored"
	for _, customer := range t.halfDone() {
		all = append(all, t.found(open, t.inCase(customer, c), reports.MailNotArrived, customer, "", t.history.of[customer]))
	}
	return all
}

// commandFor repeats only the case of a finding, "" if that of the run does.
func (t *tally) commandFor(f finding) string {
	r := t.record
	if f.mail == nil || r.Schedule != nil || r.Command == "" || strings.Contains(r.Command, " --step ") {
		return ""
	}
	if p, ok := r.placeOf(f.mail.Recipient); ok {
		return withStep(r.Command, p.Label)
	}
	if cancel, _ := r.CancelOf(f.mail.Recipient); cancel.Step != "" {
		_, label, _ := strings.Cut(cancel.Step, " ") // before or after
		return withStep(r.Command, label)
	}
	return ""
}

// caseResults are the run's cells of the crash table.
func (j *judgement) caseResults() (all []reports.ApplicationCase) {
	r := j.record
	if r.Breaks == nil || r.Schedule != nil {
		return nil
	}
	for _, c := range r.Breaks.Cases {
		result := reports.ApplicationCase{Label: c.Label, Result: reports.CaseUntried, Why: c.Untried}
		if c.Untried == "" {
			worst := 0
			for _, f := range j.findings {
				worst = max(worst, slices.Index(cellOrder, j.cellOf(c, f)))
			}
			result.Result, result.Why = cellOrder[worst], r.place(c).String()
		}
		all = append(all, result)
	}
	return all
}

// cellOrder has the worst last.
var cellOrder = []string{reports.CaseSafe, reports.CaseTwice, reports.CaseUndecided, reports.CaseAvoidable, reports.CaseUnusable, reports.CaseMissing, reports.CaseUnexpected}

// cellOf is what one finding says about a case.
func (t *tally) cellOf(c faults.Case, f finding) string {
	if f.mail == nil || f.id == lostWithoutFault {
		return reports.CaseSafe
	}
	r, customer := t.record, f.mail.Recipient
	_, placed := r.placeOf(customer)
	suspected := f.class == absent && !placed && (len(r.Orders) == 0 || r.lastBefore(customer).Label == c.Label)
	switch {
	case !met(c, customer) && !suspected:
	case f.class == open, f.mayCome, suspected && f.id == lostUnexplained:
		return reports.CaseUndecided
	case f.class == absent:
		return reports.CaseMissing
	case f.class == unwanted:
		return reports.CaseUnexpected
	case f.class == unusable:
		return reports.CaseUnusable
	case f.class == avoidable:
		return reports.CaseAvoidable
	case f.class == unavoidable:
		return reports.CaseTwice
	}
	return reports.CaseSafe
}
