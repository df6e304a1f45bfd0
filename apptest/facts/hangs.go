package facts

import (
	"cmp"
	"slices"
	"time"

	"mailproof/apptest/record"
)

// Hang is a run of order that mailproof had to kill, or that still runs.
type Hang struct {
	record.Order
	// Attempts began while it ran: its customer's, or else those without a recipient that began before the next order.
	Attempts []Attempt
	// Since is when it last had a reason to wait: its last attempt, and the fault, had ended by then.
	Since int64
	// Waiting is true if the mail server had not answered its last attempt when it was killed.
	Waiting bool
}

// Lasted is for how long it had no reason to wait.
func (h Hang) Lasted() time.Duration { return Since(h.To, h.Since) }

// Hangs lists them, the repeats last. One that still runs ends with the record.
func Hangs(r *Run) (all []Hang) {
	orders := slices.Concat(r.Orders, Map(r.Repeats, func(p record.Repeat) record.Order { return p.Order }))
	for _, o := range Filter(orders, func(o record.Order) bool { return o.Hung || o.To == 0 && o.Failed == "" }) {
		o.To = cmp.Or(o.To, r.Closed)
		during := func(a Attempt) bool { return o.From <= a.From && a.From <= o.To }
		h := Hang{Order: o, Attempts: Filter(r.AttemptsTo[o.Email], during), Since: o.From}
		unnamed := Filter(r.AttemptsTo[""], during)
		if len(h.Attempts) == 0 && r.InRequest {
			h.Attempts = Filter(unnamed, func(a Attempt) bool {
				return !slices.ContainsFunc(orders, func(next record.Order) bool { return o.From < next.From && next.From < a.From })
			})
		}
		for _, a := range slices.Concat(h.Attempts, unnamed) { // each of the unnamed ones may be its retry
			h.Since = max(h.Since, cmp.Or(a.To, o.To))
			h.Waiting = h.Waiting || a.To == 0 || a.To > o.To
		}
		if r.Repaired < o.To {
			h.Since = max(h.Since, r.Repaired)
		}
		all = append(all, h)
	}
	return all
}
