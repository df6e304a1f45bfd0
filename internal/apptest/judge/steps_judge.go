package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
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
		if !strings.Contains(c.Label, ":") { // a service
			c.To += reconnecting.Nanoseconds()
		}
		at := len(copies) - 1 // the copy that the case has met
		for at > 0 && copies[at].From >= c.From {
			at--
		}
		a := copies[at]
		sending := (c.Backlog || c.Sends && a.From <= c.To) && (a.To == 0 || Since(c.From, a.To) < noting)
		return second.From >= c.From && len(copies)-at <= excuses(c) && (sending || met(c, RecipientOf(first)))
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
		if o.Failed != "" && slices.Contains(committed, o.Email) && len(t.emails[o.Email]) == 0 && !r.excuses(row{Recipient: o.Email}) {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// Remedies for what a broken step shows.
const (
	useOutbox = "Write the email into a table of the order's database, in the order's transaction, and let a worker send it or pass it to the queue from there " +
		"(the outbox pattern). A job queue that lives in that database does the same."
	enqueueInside = "The job is in the queue before its order is committed. " + useOutbox
	keepUntilSent = "A worker took the job, and no worker sent its email afterwards. Keep the job in the queue, or in its list of running jobs, until the mail server has accepted the email. " +
		"Give it a time limit after which a worker gets it again."
	lookForStopped = "Look in the logs for a worker that has stopped or hangs. After an error of a service, it must connect again and go on, or end so that it is started again."
	addExpect      = `Add expect to the file: a command that prints the recipient of each order that exists, such as expect: psql -Atc "select email from orders". Then mailproof can decide.`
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

// remedy says what usually keeps the email of this case.
func (p place) remedy(orderFailed bool, usual string) string {
	if p.at < 0 {
		return map[bool]string{true: useOutbox, false: usual}[orderFailed]
	}
	s := p.steps[p.at]
	queue := func(s faults.Step) bool {
		return !s.InDatabase() && s.Service != faults.TheMailServer
	}
	before, _ := p.neighbour(-1)
	next, _ := p.neighbour(1)
	switch takesOrders := !p.Backlog && s.Process == p.steps[0].Process; {
	case takesOrders && queue(p.steps[0]) && (s.InDatabase() && before.Name == p.steps[0].Name || p.at == 0 && next.InDatabase()):
		return enqueueInside
	case takesOrders && (orderFailed || !p.Sends || p.beforeQueue()):
		return useOutbox
	}
	return keepUntilSent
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

// whyMissingInCase names the case that met the order, or else the last one before it.
func (j *judgement) whyMissingInCase(recipient string) cause {
	r := j.record
	if p, ok := r.placeOf(recipient); ok && j.Lost == 0 {
		return cause{p.String(), p.String() + ": its email waits, and has not come in time.", sendSooner}
	} else if ok {
		return cause{p.String(), p.String() + ": the order exists, and its email does not come.", p.remedy(r.orderFailed(recipient), r.IfLost)}
	}
	if suspects := r.suspects(); len(suspects) == 1 {
		p := r.place(suspects[0])
		return cause{p.String(), p.String() + ": an email does not come.", p.remedy(false, r.IfLost)}
	} else if len(suspects) > 1 {
		return cause{
			"nothing shows which of the broken steps or services had it", "Emails do not come after steps or services were broken (" + r.Fault + ").",
			"Break one at a time with --step, or write order instead of workload: then each has a customer of its own.",
		}
	}
	p := r.lastBefore(recipient)
	return cause{
		"it was not ordered during a fault; the last one before was: " + p.String(), "After " + p.String() + ", the emails of other orders do not come.",
		lookForStopped,
	}
}

// inCase rewords the cause of an email that should not have come, if a case met its order.
func (j *judgement) inCase(recipient, what string, c cause) cause {
	if p, ok := j.record.placeOf(recipient); ok {
		c.finding = p.String() + ": " + what + "."
		if p.remedy(true, "") == enqueueInside && j.record.orderFailed(recipient) {
			c.advice = enqueueInside
		}
	}
	return c
}

// judgeCases adds the result of each case. It comes after the verdict on the emails.
func (j *judgement) judgeCases() {
	r, open := j.record, j.halfDone()
	for _, customer := range open {
		const unknown = " order failed after a write was committed, and no email came. If the order exists, its email is lost."
		c := cause{"a service has stored its address", "An" + unknown, addExpect}
		if p, ok := r.placeOf(customer); ok {
			c.detail, c.finding = p.String(), p.String()+": the"+unknown
		}
		j.found(c, j.mail(reports.MailNotArrived, customer, "", c.detail, j.history.of[customer]))
		j.Verdict = verify.Worse(j.Verdict, verify.Undecided)
	}
	if r.Breaks == nil || r.Schedule != nil {
		return
	}
	for _, c := range r.Breaks.Cases {
		result := reports.ApplicationCase{Label: c.Label, Result: reports.CaseUntried, Why: c.Untried}
		if c.Untried == "" {
			result.Result, result.Why = j.resultOf(c, open), r.place(c).String()
		}
		j.Cases = append(j.Cases, result)
	}
	for i, c := range j.Causes {
		if len(c.Emails) == 0 || r.Command == "" || strings.Contains(r.Command, " --step ") {
			continue
		}
		if p, ok := r.placeOf(c.Emails[0].Recipient); ok {
			j.Causes[i].Command = withStep(r.Command, p.Label)
		} else if cancel, _ := r.CancelOf(c.Emails[0].Recipient); cancel.Step != "" {
			_, label, _ := strings.Cut(cancel.Step, " ") // before or after
			j.Causes[i].Command = withStep(r.Command, label)
		}
	}
}

func withStep(command, label string) string {
	return command + " --step '" + strings.ReplaceAll(label, "'", `'\''`) + "'"
}

func (j *judgement) resultOf(c faults.Case, open []string) string {
	has := func(what string) bool {
		return slices.ContainsFunc(j.Emails, func(m reports.ApplicationMail) bool { return m.What == what && met(c, m.Recipient) })
	}
	others := slices.ContainsFunc(j.missing(), func(d delivery) bool {
		_, known := j.record.placeOf(d.promise.recipient)
		return !known && (len(j.record.Orders) == 0 || j.record.lastBefore(d.promise.recipient).Label == c.Label)
	})
	unclear := others && len(j.record.suspects()) > 1
	switch {
	case has(reports.MailUnexpected):
		return reports.CaseUnexpected
	case has(reports.MailNotArrived) && j.Lost == 0: // pending counts it
		return reports.CaseUndecided
	case has(reports.MailNotArrived), others && !unclear:
		return reports.CaseMissing
	case has(reports.MailAvoidable):
		return reports.CaseAvoidable
	case unclear, slices.ContainsFunc(open, func(customer string) bool { return met(c, customer) }):
		return reports.CaseUndecided
	case has(reports.MailUnavoidable):
		return reports.CaseTwice
	}
	return reports.CaseSafe
}

// atFinalDot has the faults that break the hand-over of an email, in the order of stepFaults.
var atFinalDot = []string{"killed-before-storing", "killed-after-storing", "reply-lost", "rejected-after-dot", "slow-reply"}

// addCrashTable puts together the cases of all runs, and says what they have not tested.
func addCrashTable(result *reports.Application, records []Record) {
	var steps []faults.Step
	var services, untested []string
	for _, r := range records {
		if Watched(r.Fault) && r.Inapplicable && r.Breaks == nil {
			untested = append(untested, "the gap between an order and its email ("+r.Skipped+")")
		}
		if r.Breaks == nil {
			continue
		}
		if len(r.Orders) == 0 && r.Skipped == "" && r.Schedule == nil {
			untested = append(untested, "the gap between an order and its email ("+NoOrder+")")
		}
		steps = append(steps, r.Breaks.Steps...)
		for _, why := range r.Breaks.Unseen {
			untested = append(untested, "steps that the proxy could not read ("+why+")")
		}
		for _, c := range r.Breaks.Cases {
			if c.Untried != "" && (len(r.Breaks.Steps) == 0 || r.Skipped != "") { // the others are in the rows
				untested = append(untested, fmt.Sprintf("%s at %s (%s)", r.Fault, c.Label, c.Untried))
			}
			if slices.Contains(ServiceFaults, r.Fault) && !slices.Contains(services, c.Label) {
				services = append(services, c.Label)
			}
		}
	}
	if len(steps) > 0 && slices.ContainsFunc(records, func(r Record) bool { return len(r.Orders) > 0 }) && !slices.ContainsFunc(steps, faults.Step.InDatabase) {
		untested = append(untested, "writes to a database (none was seen; SQLite has no connection)")
	}
	for _, text := range append(untested, addStepRows(result, records)...) {
		if !slices.Contains(result.NotTested, text) {
			result.NotTested = append(result.NotTested, text)
		}
	}
	for _, name := range services {
		row := reports.ApplicationCrashRow{Name: name}
		for _, fault := range ServiceFaults {
			row.Cells = append(row.Cells, cell(result.Faults, fault, name))
		}
		result.Services = append(result.Services, row)
	}
}

func cell(all []reports.ApplicationFault, fault, label string) reports.ApplicationCase {
	for _, f := range all {
		if i := slices.IndexFunc(f.Cases, func(c reports.ApplicationCase) bool { return c.Label == label }); f.Name == fault && i >= 0 {
			c := f.Cases[i]
			c.Fault = fault
			return c
		}
	}
	return reports.ApplicationCase{Label: label, Result: reports.CaseUntried}
}

// wholeRun is the cell of a step that a fault of the mail server breaks.
func wholeRun(all []reports.ApplicationFault, fault, label string) reports.ApplicationCase {
	c := reports.ApplicationCase{Label: label, Result: reports.CaseUntried}
	i := slices.IndexFunc(all, func(f reports.ApplicationFault) bool { return f.Name == fault })
	if i < 0 || all[i].Verdict == verify.SkippedRun || all[i].Verdict == verify.Invalid {
		return c
	}
	f := all[i]
	when := func(so bool, result string) string { return map[bool]string{true: result}[so] }
	c.Fault, c.Why = fault, f.Text
	c.Result = cmp.Or(when(f.Unexpected > 0, reports.CaseUnexpected), when(f.Lost > 0, reports.CaseMissing),
		when(f.Avoidable+f.Again > 0, reports.CaseAvoidable), when(f.Verdict == verify.Undecided, reports.CaseUndecided),
		when(f.Unavoidable > 0, reports.CaseTwice), reports.CaseSafe)
	return c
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
