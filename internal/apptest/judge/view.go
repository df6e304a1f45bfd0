package judge

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// Served is when the last of a customer's usual emails had arrived, 0 if one has not.
func (m *Model) Served(rows []row, address string) (at int64) {
	var own []row
	for _, a := range rows {
		if a.Stored && strings.EqualFold(a.Recipient, address) {
			own = append(own, a)
		}
	}
	for _, p := range slices.DeleteFunc(m.of(address, false), func(p promise) bool { return p.optional }) {
		i := slices.IndexFunc(own, func(a row) bool { return shape(a.Subject) == shape(p.subject) })
		if i < 0 {
			i = slices.IndexFunc(own, func(a row) bool { return p.kind.fits(shape(a.Subject)) || fitsAny(m.kinds, shape(a.Subject)) })
		}
		if i < 0 {
			return 0
		}
		at = max(at, own[i].StoredAt)
		own = slices.Delete(own, i, i+1)
	}
	return at
}

// View is the state of a run. Its instants are those of the ledger.
type View struct {
	Active   int64 // an attempt last began or ended
	Progress int64 // an email last arrived for the first time
	Ended    int64 // the fault ended
	Busy     bool  // an attempt is open
	Silence  bool  // the fault has done the waiting
	Missing  bool
	Fewer    bool // than in the run before, both without a fault
	Doubt    unsure
	Asked    bool // expect and pending were asked after the last attempt
	Pending  int  // -1 if unknown
	Follows  bool // the clock of a program may follow the steps
	// The clock is so far ahead now, and was so far ahead when the fault ended.
	Ahead, AheadAtEnd time.Duration
}

// unsure is what the sender of an email that has arrived may not know.
type unsure int

const (
	Sure        unsure = iota
	Interrupted        // it got the reply, but may not have noted it
	Unanswered         // it got no reply
)

// Horizon is how far the clock is moved for one email: past the retries of job queues and a daily job.
const Horizon = 25 * time.Hour

func Since(now, then int64) time.Duration { return time.Duration(now - then) }

// RealEnd is the part of a within that the user wrote which passes in real time, so that a step
// does not make an email late.
const RealEnd = time.Minute

// Fewer reports whether the customers have got fewer emails in a run than in an earlier one.
func (m *Model) Fewer(r, earlier *Run) bool {
	return m.distinct(r) < m.distinct(earlier) && r.ordersFailed() <= earlier.ordersFailed() && len(r.Listed) >= len(earlier.Listed)
}

// distinct counts the emails of a run, without duplicates and without those of the staff.
func (m *Model) distinct(r *Run) (n int) {
	for recipient, emails := range m.emailsOf(r) {
		if !m.staff[recipient] && (!m.Order || slices.ContainsFunc(r.Orders, func(o record.Order) bool { return o.Email == recipient })) {
			n += len(emails)
		}
	}
	return n
}

// pending counts the emails that the application says it still has to send; -1 if it was not asked.
func (m *Model) pending(r *Run) int {
	if r.Pending == nil {
		return -1
	}
	return max(0, *r.Pending-m.scheduled)
}

const (
	// mostTouches limits the attempts to one recipient with which a fault goes on: a rule may never end.
	mostTouches = 10
	// LongestAttempt is for how long one that is open keeps the run from ending.
	LongestAttempt = 2 * time.Minute
)

// faultEnded is when within begins: after the orders, the fault, and the last attempt that it touched.
func (t *tally) faultEnded() int64 {
	r := t.record
	ended := max(r.Ordered, r.Repaired)
	if t.history.ever(application.Killed, application.Terminated) {
		ended = max(ended, r.Repaired+t.Again.Nanoseconds())
	}
	for _, attempts := range t.history.of {
		touched := slices.DeleteFunc(slices.Clone(attempts), func(a row) bool { return a.Fault == "" || !t.matters(a) })
		for _, a := range touched[:min(len(touched), mostTouches)] {
			ended = max(ended, cmp.Or(a.To, min(r.Closed, a.From+LongestAttempt.Nanoseconds())))
		}
	}
	return ended
}

// matters is false for attempts that may go on for ever without harm to a customer.
func (t *tally) matters(a row) bool {
	_, customer := t.promises[RecipientOf(a)]
	return !t.record.excuses(a) && (customer || a.Recipient == "" || len(t.usual) == 0 || !t.staff[RecipientOf(a)] && fitsAny(t.kinds, shape(a.Subject)))
}

// view is what the runner needs to know about a run.
func (t *tally) view() View {
	r := t.record
	v := View{Ended: t.faultEnded(), Missing: len(t.missing())+len(t.halfDone()) > 0, Pending: t.pending(r), Silence: r.Silence != nil}
	v.Ahead, v.AheadAtEnd = r.ahead(r.Closed), r.ahead(v.Ended)
	v.Follows = r.mayFollow()
	if len(r.Excused) > 0 || r.Silence != nil { // it may count these emails for ever
		v.Pending = min(v.Pending, 0)
	}
	for _, a := range r.Rows {
		if t.matters(a) {
			v.Active = max(v.Active, a.From, a.To)
		}
		v.Busy = v.Busy || a.To == 0 && !r.excuses(a) && r.Silence == nil && time.Duration(r.Closed-a.From) < LongestAttempt
	}
	for _, d := range t.deliveries {
		if d.email != nil {
			v.Progress = max(v.Progress, d.copies[0].From)
			v.Doubt = max(v.Doubt, t.doubt(d))
		}
	}
	if len(t.usual) == 0 && len(t.deliveries) == 0 { // nothing is known yet: each new email is progress
		for _, emails := range t.emails {
			v.Progress = max(v.Progress, emails[0].copies[0].From)
		}
	}
	return v
}

// doubt says whether the sender of an email that has arrived may send it again.
func (t *tally) doubt(d delivery) unsure {
	known := slices.DeleteFunc(t.attempts(d), func(a row) bool { return !a.Stored && !a.Deduplicated })
	switch last := known[len(known)-1]; {
	case !t.history.answered(last) && !d.optional:
		return Unanswered
	case t.history.happened(last.From, last.To, application.Paused) && !t.wentOn(last):
		return Unanswered // its time limit may have ended during the pause
	case t.history.happened(last.From, last.To+noting.Nanoseconds(), application.Killed, application.Paused, application.Terminated):
		return Interrupted
	}
	return Sure
}

// wentOn reports whether the sender of an attempt has used its connection afterwards.
func (t *tally) wentOn(a row) bool {
	return slices.Contains(t.record.Quit, a.Session) || slices.ContainsFunc(t.record.Rows, func(b row) bool { return b.Session == a.Session && b.From >= a.To })
}

// ClockMayBeToBlame reports whether a step before the end of within may have decided the verdict. It
// ends the lease of a worker that is only slow, and it hides whether an email that a timer in memory
// sends would have been in time.
func (m *Model) ClockMayBeToBlame(r *Run) bool {
	t := m.count(r)
	ended := t.faultEnded()
	first := slices.IndexFunc(r.Steps, func(s record.Step) bool { return s.Ahead > t.Delay })
	if first < 0 || r.Steps[first].At == r.Swept || Since(r.Steps[first].At, ended) >= t.Within {
		return false
	}
	stepped := r.Steps[first].At
	for _, d := range t.deliveries {
		if d.email == nil || d.copies[0].From < stepped {
			continue
		}
		if at := d.copies[0].From; t.WithinWritten && Since(at, ended) <= t.Within && r.passed(ended, at) > t.Within {
			return true
		}
		for i := 1; i < len(d.copies); i++ {
			if !t.history.unavoidable(d.copies[i-1], d.copies[i]) {
				return true
			}
		}
	}
	return false
}

// View is the state of a run with a fault.
func (m *Model) View(r *Run) View { return m.count(r).view() }

// LearningView is that of a run without a fault. There, only order and expect promise something. Besides, a run
// must have what the one before had.
func (m *Model) LearningView(r *Run, earlier []Record) View {
	blank := ModelOf(Learned{Settings: m.Settings})
	v := blank.View(r)
	r = r.Unswept()
	v.Missing = r.Stored() == 0 || blank.Missing(r) > 0
	if len(earlier) > 0 {
		v.Fewer, v.Pending = m.Fewer(r, Run(earlier[0]).Unswept()), m.pending(r)
	}
	return v
}

// Missing counts the promised emails that have not arrived.
func (m *Model) Missing(r *Run) int { return len(m.count(r).missing()) }

// AllMissing reports whether emails were promised, and none of them has arrived.
func (m *Model) AllMissing(r *Run) bool {
	t := m.count(r)
	return len(t.deliveries) > 0 && len(t.missing()) == len(t.deliveries)
}

// Arrivals returns the first copy of each promised email, by time.
func (m *Model) Arrivals(r *Run) (first []row) {
	for _, d := range m.count(r).deliveries {
		if d.email != nil && !d.optional {
			first = append(first, d.copies[0])
		}
	}
	slices.SortFunc(first, byTime)
	return first
}

// IsCustomer reports whether an address gets emails of its own without a fault.
func (m *Model) IsCustomer(address string) bool { return m.usual[address] != nil }

// Due counts the emails that an order promises to a customer.
func (m *Model) Due(address string) int {
	return len(slices.DeleteFunc(m.of(address, false), func(p promise) bool { return p.optional }))
}

// Staff lists the recipients that are no customers.
func (m *Model) Staff() []string { return slices.Sorted(maps.Keys(m.staff)) }
