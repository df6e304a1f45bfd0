package facts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// Model is what follows from the runs without a fault: who gets which emails, and what is usual.
type Model struct {
	record.Settings
	Baseline []record.Known
	// InRequest is true if each order ends only after an email of its customer has arrived.
	InRequest bool
	// Turns says for each run when a recipient's first email began.
	Turns map[string][2]int64
	// Usual are the emails of each customer. typical is their number for a customer whom no run
	// without a fault had.
	Usual   map[string][]Promise
	typical int
	// IsStaff holds the recipients that are no customers, such as a constant Bcc.
	IsStaff map[string]bool
	// usualUnpromised are the emails of the first run to others than customers.
	usualUnpromised []*Email
	fixedSubjects   map[string][]string // of such a recipient, if both runs have the same, each once
	// Cancelled customers ordered, but expect did not list them.
	Cancelled map[string]bool
	// Kinds are those of the customers' emails; varying those whose subject differs from run to run.
	Kinds, varying []Kind
	// Merged kinds come in changing numbers, as digests do. lone ones go to a single recipient among many.
	Merged, lone []Kind
	// Later kinds come when the clock is moved. Of these, Reminders go to customers who had an email
	// before; the recipients of the others are tomorrow's.
	Later, Reminders []Kind
	tomorrow         map[string]bool
	// Accompanied is true if emails of customers also go to somebody else.
	Accompanied bool
	// owner is the only customer who gets a subject or a text.
	owner map[string]string
	// What customers do without a fault: share an email, get one whose headers or text name only another
	// customer, get all the same email, get a subject twice.
	share, toOthers, nameOthers, alike, repeatsSubject bool
	// Texts are those of all emails, also of reminders.
	Texts texts
	// FaultFreeRuns are those without a fault, with their reminders.
	FaultFreeRuns   []*Record
	AloneEmails     []*Email // of the single orders, if their content was kept
	UsualContent    func() *UsualContent
	usualReferences func() []Reference
	// Uneven are the emails that only one of the runs had.
	Uneven [2][]Promise

	// UsuallyUnserved are the requests that the fake lacks, although the application works without them.
	UsuallyUnserved []string
	Opened          Opened
	Controls        record.Controls
	newcomers       newcomers

	Transport     string
	usualParallel int           // max number of emails in progress at the same time
	Workload      time.Duration // the longest
	LongestOrder  time.Duration
	Latency       time.Duration // from the first order to the first email
	Delay         time.Duration // so far the clock must be moved before the emails come
	scheduled     int           // what pending still counts at the end, such as jobs for the next day
	backoff       time.Duration // the part of Within that [Model.WithBackoff] has added
}

// Limit is a value of allow.
type Limit = application.Limit

// NoLimit allows any number.
const NoLimit = application.Any

// MaxFailedOrders has no limit unless the file sets one.
func (m *Model) MaxFailedOrders() Limit { return *cmp.Or(m.Allow.FailedOrders, new(application.Any)) }

// NamesCustomers reports whether the file has order or expect.
func (m *Model) NamesCustomers() bool { return m.Order || m.Expect }

// promisesTo returns the usual emails of a customer.
func (m *Model) promisesTo(recipient string, optional bool) []Promise {
	promises := slices.Clone(m.UsualOf(recipient))
	if len(promises) == 0 {
		promises = slices.Repeat([]Promise{AnyEmail(recipient)}, m.typical)
	}
	seen := map[Kind]bool{}
	for i, p := range promises {
		furtherDigest := seen[p.kind] && FitsAny(m.Merged, Shape(p.Subject))
		promises[i].Optional, seen[p.kind] = p.Optional || optional || furtherDigest, true
	}
	return promises
}

// GetsOwnEmails reports whether a recipient is a customer without a fault, today or when the clock is moved.
func (m *Model) GetsOwnEmails(address string) bool {
	staff := m.IsStaff[address] || role.MatchString(address)
	return m.Usual[address] != nil || m.tomorrow[address] && !staff
}

// FailedOrderMayExist reports whether nothing in the file says if a failed order is owed its email.
func (m *Model) FailedOrderMayExist() bool { return !m.Expect && !m.FailedOrderIsVoid }

// IsCustomer reports whether an address gets emails of its own without a fault.
func (m *Model) IsCustomer(address string) bool {
	return m.Usual[address] != nil || m.isNewcomer(address)
}

// UsualOf returns the emails that a customer gets without a fault, nil for anybody else.
func (m *Model) UsualOf(address string) []Promise {
	if !m.isNewcomer(address) {
		return m.Usual[address]
	}
	return Map(m.newcomers.owed, func(p Promise) Promise { p.Recipient = address; return p })
}

func (m *Model) isNewcomer(address string) bool {
	numbered := CustomerNumber(address) > m.newcomers.after && strings.HasSuffix(address, m.newcomers.domain)
	return m.KnowsNewcomers() && numbered && m.Usual[address] == nil
}

// KnowsNewcomers reports whether the fault-free runs show which emails a further customer gets.
func (m *Model) KnowsNewcomers() bool { return len(m.newcomers.owed) > 0 }

// Staff lists the recipients that are no customers.
func (m *Model) Staff() []string { return slices.Sorted(maps.Keys(m.IsStaff)) }

// KnownBySubject reports whether an unpromised email stays the same one if its links or numbers change.
func (m *Model) KnownBySubject(e *Email) bool {
	return slices.Contains(m.fixedSubjects[e.Recipient], e.Subject)
}

// Due counts the emails that an order promises to a customer.
func (m *Model) Due(address string) int { return len(Filter(m.promisesTo(address, false), required)) }

// Served is when the last of a customer's usual emails had arrived, 0 if one has not.
func (m *Model) Served(rows []Attempt, address string) (at int64) {
	own := Filter(rows, func(a Attempt) bool { return a.Stored && strings.EqualFold(a.Recipient, address) })
	for _, p := range Filter(m.promisesTo(address, false), required) {
		i := slices.IndexFunc(own, func(a Attempt) bool { return Shape(a.Subject) == Shape(p.Subject) })
		if i < 0 {
			i = slices.IndexFunc(own, func(a Attempt) bool { return p.kind.Fits(Shape(a.Subject)) || FitsAny(m.Kinds, Shape(a.Subject)) })
		}
		if i < 0 {
			return 0
		}
		at = max(at, own[i].StoredAt)
		own = slices.Delete(own, i, i+1)
	}
	return at
}

// Arrivals returns the first copy of each promised email, by time.
func (m *Model) Arrivals(r *Record) []Attempt {
	due := Filter(m.Read(r).Arrived(), func(d Delivery) bool { return !d.Optional })
	first := Map(due, func(d Delivery) Attempt { return d.Copies[0] })
	slices.SortFunc(first, ByTime)
	return first
}

// CountMissing counts the promised emails that have not arrived as promised.
func (m *Model) CountMissing(r *Record) int { return m.Read(r).Outstanding() }

// Unconfirmed lists the customers who have a reason to send their order again.
func (m *Model) Unconfirmed(r *Record) (customers []string) {
	for _, o := range r.Orders {
		if _, cancelled := r.CancelOf(o.Email); r.unconfirmed(o) && !cancelled && m.IsCustomer(o.Email) {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// RemindersWithin returns those that a customer gets without a fault when the clock moves so far. It is empty
// with open, because they may depend on when an email was used.
func (m *Model) RemindersWithin(customer string, ahead time.Duration) []Attempt {
	usual, known := m.FaultFreeRuns[len(m.FaultFreeRuns)-1], m.Delay == 0 && !m.Open && m.IsCustomer(customer)
	_, later := usual.split()
	return Filter(later, func(a Attempt) bool {
		received := a.Stored && RecipientOf(a) == customer
		return known && received && usual.ClockAhead(a.From) <= ahead
	})
}

// WithOutage returns the model of a file that sets this outage.
func (m *Model) WithOutage(length time.Duration) *Model {
	strict := *m
	strict.Outage = length
	return &strict
}

// WithBackoff returns the model for a run with this [record.Record.Backoff].
func (m *Model) WithBackoff(backoff time.Duration) *Model {
	if backoff == m.backoff {
		return m
	}
	extended := *m
	extended.Within += backoff - m.backoff
	extended.backoff = backoff
	return &extended
}
