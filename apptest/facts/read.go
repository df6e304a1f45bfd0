package facts

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"mailproof/apptest/record"
)

// Read turns a record into facts: it gives each email that arrived to its promise.
func (m *Model) Read(rec *Record) *Run {
	m = m.WithBackoff(rec.Backoff)
	if o := rec.LongOutage; o != nil && o.Required {
		m = m.WithOutage(o.Length)
	}
	rec, endedBefore := withUnreadReplies(rec)
	r := &Run{Model: m, Record: rec, History: newHistory(rec.Rows, rec.Events), Promises: promisesIn(m, rec), Emails: m.EmailsOf(rec)}
	r.Cases, r.chained, r.repeatedOrders = rec.injectedCases(), rec.Schedule != nil, rec.Repeats
	r.Parallel = max(r.Parallel, m.usualParallel)
	r.held = longHeldReply(rec)
	r.endedBefore = endedBefore
	r.programs = programsBySession(rec.Connections)
	r.threaded = sync.OnceValue(func() bool { return isThreaded(r) })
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
			notice := e.Copies[0].From >= c.From && !r.IsReminder(e.Copies[0]) && PurposeOf(r, e.Copies[0], c) != ForOrder
			if notice {
				r.Others = append(r.Others, e)
			}
			return notice
		})
	}
}

// setBulkAside takes the bulk emails from those that are matched with promises. An order's email that has not
// arrived is not lost, because the run ends before the flood does.
func (r *Run) setBulkAside() {
	if r.Flood == nil {
		return
	}
	isBulk := func(e *Email) bool { return r.Bulk(e.Copies[0]) }
	for _, recipient := range slices.Sorted(maps.Keys(r.Emails)) {
		r.bulk = append(r.bulk, Filter(r.Emails[recipient], isBulk)...)
		r.Emails[recipient] = slices.DeleteFunc(r.Emails[recipient], isBulk)
	}
	maps.DeleteFunc(r.Emails, func(_ string, emails []*Email) bool { return len(emails) == 0 })
	for recipient := range r.Promises {
		if r.Served(r.AttemptsTo[recipient], recipient) == 0 {
			r.Promises[recipient] = r.promisesTo(recipient, true)
		}
	}
}

// setFollowUpsAside takes from a run the emails that open has caused. No order has promised them.
func (r *Run) setFollowUpsAside() {
	if len(r.Opens) == 0 {
		return
	}
	for recipient, emails := range r.Emails {
		r.Emails[recipient] = slices.DeleteFunc(emails, func(e *Email) bool {
			return e.Copies[0].From > r.Opens[0].From && r.Opened.followUps[shapesOf(r.Contents, e.Copies[0])]
		})
	}
}

// unpromised sorts the emails of a recipient to whom none was promised.
func (r *Run) unpromised(recipient string) {
	_, ordered := r.Promises[recipient]
	for _, e := range r.Emails[recipient] {
		byClock := r.tomorrow[recipient] && !r.Expect || r.ClockAhead(e.Copies[0].From) > r.Delay
		companion := r.Accompanied && len(e.With) > 0
		noCustomer := r.Order || role.MatchString(recipient) || companion
		switch {
		case byClock && FitsAny(r.Later, e.Shape):
		case r.IsStaff[recipient], !FitsAny(r.Kinds, e.Shape), !ordered && noCustomer:
			r.Others = append(r.Others, e)
		case !r.Expect:
			r.Strangers = append(r.Strangers, e)
		default:
			e.Why = "expect does not list it"
			r.Unexpected = append(r.Unexpected, e)
		}
	}
}

// deliver matches the emails of a customer with the promises.
func (r *Run) deliver(recipient string) {
	var own []*Email
	for _, e := range r.Emails[recipient] {
		if owner := MeantFor(r, e); owner != "" && !r.IsReminder(e.Copies[0]) {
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

// noteHandovers gives each line of handed-over to one email, first the lines with a subject. An email whose handover
// is justified need not arrive.
func (r *Run) noteHandovers() {
	if len(r.HandedOver) == 0 {
		return
	}
	named := Filter(r.HandedOver, namesSubject)
	unnamed := Filter(r.HandedOver, func(l record.Line) bool { return !namesSubject(l) })
	// An API's request that breaks early names no recipient, so each of them explains one email.
	unanswered := len(Filter(r.AttemptsTo[""], func(a Attempt) bool { return replyLost(r.Record, r.History, a) }))
	taken := map[int]bool{}
	for _, line := range slices.Concat(named, unnamed) {
		i, found := deliveryOf(r, line, taken)
		if !found {
			continue
		}
		taken[i] = true
		d := &r.Deliveries[i]
		switch {
		case d.Email != nil:
		case justifiesHandover(r, *d):
			d.Handover = JustifiedHandover
		case unanswered > 0 && len(r.AttemptsOf(*d)) == 0:
			unanswered--
			d.Handover = JustifiedHandover
		default:
			d.Handover = NeedlessHandover
		}
		d.Optional = d.Optional || d.Handover == JustifiedHandover
	}
}
