package facts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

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

// Read turns a record into facts: it gives each email that arrived to its promise.
func (m *Model) Read(rec *Record) *Run {
	m = m.WithBackoff(rec.Backoff)
	if o := rec.LongOutage; o != nil && o.Required {
		m = m.WithOutage(o.Length)
	}
	rec, endedBefore := rec.withUnreadReplies()
	r := &Run{Model: m, Record: rec, History: newHistory(rec.Rows, rec.Events), Promises: m.promised(rec), Emails: m.EmailsOf(rec)}
	r.Cases, r.chained, r.repeatedOrders = rec.injectedCases(), rec.Schedule != nil, rec.Repeats
	r.Parallel = max(r.Parallel, m.usualParallel)
	r.held = rec.longHeldReply()
	r.endedBefore = endedBefore
	r.programs = rec.programsBySession()
	r.threaded = sync.OnceValue(r.isThreaded)
	r.Senders = &Senders{rec: rec, history: r.History, command: "workload"}
	if m.Order {
		r.Senders.command = "order"
	}
	r.setAside()
	recipients := slices.AppendSeq(slices.Collect(maps.Keys(r.Promises)), maps.Keys(r.Emails))
	// customer2 comes before customer10.
	slices.SortFunc(recipients, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	for _, recipient := range slices.Compact(recipients) {
		if len(r.Promises[recipient]) == 0 {
			r.unpromised(recipient)
		} else {
			r.deliver(recipient)
		}
	}
	r.noteHandovers()
	return r
}

// Missing returns the promises that were not kept.
func (r *Run) Missing() []Delivery {
	return slices.DeleteFunc(slices.Clone(r.Deliveries), func(d Delivery) bool { return d.Email != nil || d.Optional })
}

// AllQueued reports whether pending counts exactly the missing emails.
func (r *Run) AllQueued() bool {
	return r.Pending != nil && *r.Pending == len(r.Missing())
}

// Outstanding counts the emails that are worth waiting for. A changed one may be a notice, with the real one still to come.
func (r *Run) Outstanding() int {
	return len(r.Missing()) + len(Filter(r.Deliveries, func(d Delivery) bool { return d.Changed && !r.OnlyExtended(d) }))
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

// setAside takes from a run what is not matched with promises: notices of a cancellation, and bulk emails.
// Who may have cancelled need not get the emails.
func (r *Run) setAside() {
	r.setBulkAside()
	r.setFollowUpsAside()
	for _, c := range r.Cancels {
		listed := slices.ContainsFunc(r.Listed, func(l record.Line) bool { return l.Recipient == c.Email })
		if Acknowledged(c) || !listed {
			r.Promises[c.Email] = r.promisesTo(c.Email, true)
		}
		r.Emails[c.Email] = slices.DeleteFunc(r.Emails[c.Email], func(e *Email) bool {
			notice := e.Copies[0].From >= c.From && !r.IsReminder(e.Copies[0]) && r.PurposeOf(e.Copies[0], c) != ForOrder
			if notice {
				r.Others = append(r.Others, e)
			}
			return notice
		})
	}
}

// FailedOrderMayExist reports whether nothing in the file says if a failed order is owed its email.
func (m *Model) FailedOrderMayExist() bool { return !m.Expect && !m.FailedOrderIsVoid }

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
		isSilent := len(r.Emails[o.Email]) == 0 && !r.handedOverTo(o.Email)
		if r.unconfirmed(o) && slices.Contains(committed, o.Email) && isSilent {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// Forgotten reports whether a broken step or service has lost the order itself: expect does not list it,
// and no service was seen to store it.
func (r *Run) Forgotten(customer string) bool {
	p, met := r.CaseOf(customer)
	broken := met && len(r.Cases) > 0 && len(r.Orders) > 0
	unlisted := r.Listed != nil && !r.ExpectLists(customer)
	traceless := !slices.Contains(p.Committed, customer) && len(r.AttemptsTo[customer]) == 0
	return broken && unlisted && traceless
}

// deliver matches the emails of a customer with the promises.
func (r *Run) deliver(recipient string) {
	var own []*Email
	for _, e := range r.Emails[recipient] {
		if owner := r.MeantFor(e); owner != "" && !r.IsReminder(e.Copies[0]) {
			e.Why = "it is the email of " + owner
			r.Unexpected = append(r.Unexpected, e)
		} else {
			own = append(own, e)
		}
	}
	m := matcher{model: r.Model, rec: r.Record, history: r.History, isReminder: r.IsReminder}
	m.match(r.Promises[recipient], own)
	r.Deliveries = append(r.Deliveries, m.own...)
	r.Unexpected = append(r.Unexpected, m.unexpected...)
	r.Others = append(r.Others, m.others...)
}
