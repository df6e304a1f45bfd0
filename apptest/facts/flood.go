package facts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// BulkSendTime is how long the mail server takes for each email during a flood.
const BulkSendTime = faults.FloodDelay

// Bulk reports whether an attempt is one that no order causes.
func (m *Model) Bulk(a Attempt) bool {
	recipient := RecipientOf(a)
	if m.Usual[recipient] == nil {
		return recipient != "" && !m.IsStaff[recipient] && !m.Cancelled[recipient]
	}
	return a.DotAt != 0 && !FitsAny(m.Kinds, Shape(a.Subject)) // a newsletter to a customer
}

// Timed reports whether the time from an order to its emails counts. One that had to be killed has taken at least until then.
func (m *Model) Timed(o record.Order) bool {
	return (o.Failed == "" || o.Hung) && slices.ContainsFunc(m.Usual[o.Email], required)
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

// Timing is the way of one order's emails.
type Timing struct {
	record.Order
	Arrived bool
	Took    time.Duration // at least, unless arrived
	// Ahead is the number of bulk messages that began while the emails waited. Overtook is true if one began after them.
	Ahead    int
	Overtook bool
}

// Timings returns those of the orders before the flood, and behind it.
func (r *Run) Timings() (idle, behind []Timing) {
	bulk := map[Transaction]int64{}
	for _, a := range r.Rows {
		if r.Flood.From != 0 && a.From > r.Flood.From && r.Bulk(a) {
			bulk[TransactionOf(a)] = a.From
		}
	}
	for _, o := range Filter(r.Orders, func(o record.Order) bool { return r.Timed(o) }) {
		served := r.Served(r.AttemptsTo[o.Email], o.Email)
		end := cmp.Or(served, r.Ordered)
		own := Timing{Order: o, Arrived: served != 0, Took: Since(end, o.From)}
		for _, began := range bulk {
			if began > o.From && began <= end {
				own.Ahead++
			}
			own.Overtook = own.Overtook || own.Arrived && began > end
		}
		if r.Flood.From == 0 || o.From < r.Flood.From {
			idle = append(idle, own)
		} else {
			behind = append(behind, own)
		}
	}
	return idle, behind
}
