package facts

import (
	"cmp"
	"slices"
	"strings"

	"mailproof/apptest/record"
)

// Run is what became of the promises of one run, and what else arrived. It is all that a check may read.
type Run struct {
	*Model
	*Record
	*History
	Senders *Senders
	// Promises and Emails are by recipient. Deliveries pair them.
	Promises   map[string][]Promise
	Emails     map[string][]*Email
	Deliveries []Delivery
	// Unexpected emails went to somebody who should not get them. Strangers look like those of customers,
	// but nothing says whether they were ordered. Others are of another kind.
	Unexpected, Strangers, Others []*Email
	bulk                          []*Email // of a flood
	references                    []Reference
}

// Delivery is a promise, and what became of it.
type Delivery struct {
	Promise
	*Email // nil if it has not arrived
	// Changed is true if only its recipient ties the email to the promise: its subject matches nothing.
	Changed bool
	// Handover is set for an email that has not arrived, and that handed-over lists.
	Handover Handover
}

// Name is the subject, as far as it is known.
func (d Delivery) Name() string {
	switch {
	case d.Email != nil:
		return d.Email.Subject
	case d.FixedSubject:
		return d.Promise.Subject
	case !d.kind.Telling():
		return ""
	}
	return strings.ReplaceAll(string(d.kind), AnyWords, "…")
}

// Missing returns the promises that were not kept.
func (r *Run) Missing() []Delivery {
	return slices.DeleteFunc(slices.Clone(r.Deliveries), func(d Delivery) bool { return d.Email != nil || d.Optional })
}

// Outstanding counts the emails that are worth waiting for. A changed one may be a notice, with the real one still to come.
func (r *Run) Outstanding() int {
	return len(r.Missing()) + len(Filter(r.Deliveries, func(d Delivery) bool { return d.Changed && !OnlyExtended(r.Model, d) }))
}

// Arrived returns the promises that have their email.
func (r *Run) Arrived() []Delivery {
	return Filter(r.Deliveries, func(d Delivery) bool { return d.Email != nil })
}

// AttemptsOf returns all that belong to a delivery. One that ended before its subject was read may
// belong to each email of its recipient.
func (r *Run) AttemptsOf(d Delivery) []Attempt {
	var all []Attempt
	subject := d.Promise.Subject
	if d.Email != nil {
		all, subject = slices.Clone(d.Copies), d.Email.Subject
	}
	for _, a := range r.AttemptsTo[d.Promise.Recipient] {
		ofKind := (!d.FixedSubject || len(r.Promises[d.Promise.Recipient]) == 1) && d.kind.Fits(Shape(a.Subject))
		original := d.Changed && Shape(a.Subject) == Shape(d.Promise.Subject)
		own := strings.TrimSpace(a.Subject) == subject || ofKind || original
		if !a.Stored && (a.DotAt == 0 || own) {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, ByTime)
	return all
}

// Forgotten reports whether a broken step or service has lost the order itself: expect does not list it,
// and no service was seen to store it.
func Forgotten(rec *Record, h *History, customer string) bool {
	p, met := rec.CaseOf(customer)
	broken := met && len(h.Cases) > 0 && len(rec.Orders) > 0
	unlisted := rec.Listed != nil && !rec.ExpectLists(customer)
	traceless := !slices.Contains(p.Committed, customer) && len(h.AttemptsTo[customer]) == 0
	return broken && unlisted && traceless
}

// HalfDone returns the customers whose order failed after a service had stored something for it, and
// who have no email. Only the file can say whether they should have one.
func (r *Run) HalfDone() (customers []string) {
	if !r.FailedOrderMayExist() || r.Silence != nil {
		return nil
	}
	committed := slices.Clone(r.Committed)
	for _, c := range r.Cases {
		committed = append(committed, c.Committed...)
	}
	for _, o := range r.Orders {
		isSilent := len(r.Emails[o.Email]) == 0 && !handedOverTo(r, o.Email)
		if r.unconfirmed(o) && slices.Contains(committed, o.Email) && isSilent {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// JustifiedHandovers returns the emails that have not arrived, and that an operator knows of for a good reason.
func (r *Run) JustifiedHandovers() []Delivery {
	return Filter(r.Deliveries, func(d Delivery) bool { return d.Handover == JustifiedHandover })
}

// MissedReminders fell due during a long outage, and none of their kind has arrived.
func (r *Run) MissedReminders() []Attempt {
	o := r.LongOutage
	if o == nil || o.Reminded == "" {
		return nil
	}
	arrived := Filter(r.AttemptsTo[o.Reminded], func(a Attempt) bool { return a.Stored && r.IsReminder(a) })
	return Filter(r.RemindersWithin(o.Reminded, o.Length), func(usual Attempt) bool {
		return !slices.ContainsFunc(arrived, func(a Attempt) bool {
			return shareKind(r.Reminders, Shape(a.Subject), Shape(usual.Subject)) || Shape(a.Subject) == Shape(usual.Subject)
		})
	})
}

// IsReminder reports whether moving the clock causes such an attempt without any fault too.
func (r *Run) IsReminder(a Attempt) bool {
	return r.ClockAhead(a.From) > r.Delay && FitsAny(r.Reminders, Shape(a.Subject))
}

// HasOwnEmails reports whether a recipient is a customer, in this run or without a fault.
func (r *Run) HasOwnEmails(address string) bool {
	return len(r.Promises[address]) > 0 || r.GetsOwnEmails(address)
}

// Emptied reports whether a customer got a copy of an email without the text that it needs.
func (r *Run) Emptied(e *Email) bool {
	_, ordered := r.Promises[e.Recipient]
	customer := ordered || r.GetsOwnEmails(e.Recipient)
	empty := slices.ContainsFunc(e.Copies, func(a Attempt) bool { return r.Contents[a.ID].Shape == noText })
	return customer && empty && needsText(r.Texts, r.Kinds, e.Shape)
}

// References is empty unless a single order got an email.
func (r *Run) References() []Reference {
	if r.references == nil && len(r.AloneEmails) > 0 {
		r.references = slices.Clone(r.usualReferences())
		for i, similar := range similarToAlone(r) {
			r.references[i].Current = versionsOf(similar, r.references[i].fixed)
		}
	}
	return r.references
}

// PendingJobs counts the emails that the application says it still has to send; -1 if pending has not run.
func (r *Run) PendingJobs() int { return r.pendingIn(r.Record) }

// FaultEnded is when within begins: after the orders, the fault, and the last attempt that it touched.
func (r *Run) FaultEnded() int64 {
	progress, _, _ := DeadProgress(r)
	ended := max(r.Ordered, r.Repaired, progress)
	if r.Deferral != nil {
		ended = max(ended, r.Deferral.Until)
	}
	if r.Ever(Killed, Terminated) {
		ended = max(ended, r.Repaired+r.Again.Nanoseconds())
	}
	for _, attempts := range r.AttemptsTo {
		touched := slices.DeleteFunc(slices.Clone(attempts), func(a Attempt) bool { return a.Fault == "" || !r.Matters(a) })
		for _, a := range touched[:min(len(touched), maxTouches)] {
			ended = max(ended, cmp.Or(a.To, min(r.Closed, a.From+LongestAttempt.Nanoseconds())))
		}
	}
	return ended
}

// Matters is false for attempts that may go on for ever without harm to a customer.
func (r *Run) Matters(a Attempt) bool {
	_, customer := r.Promises[RecipientOf(a)]
	unknown, alike := a.Recipient == "" || len(r.Usual) == 0, !r.IsStaff[RecipientOf(a)] && FitsAny(r.Kinds, Shape(a.Subject))
	mayBeCustomer := customer || unknown || alike
	return mayBeCustomer && !r.Refuses(a.Recipient)
}

// Recovered reports whether a new order has succeeded after the fault and after an instant, and its email has arrived.
func (r *Run) Recovered(after int64) bool {
	return slices.ContainsFunc(r.ordersAfterFault(r.Record), func(o record.Order) bool {
		own := func(d Delivery) bool {
			return d.Promise.Recipient == o.Email || !r.IsCustomer(o.Email) && r.AttemptsOf(d)[0].From > o.From
		}
		return !failed(o) && o.From > after && slices.ContainsFunc(r.Arrived(), own)
	})
}
