package facts

import (
	"slices"
	"strings"
	"time"

	"mailproof/apptest/record"
)

// brokenUntil is the instant after which an order shows whether the application has recovered. A flood, and a rule
// that stays at the mail server, have no end: they count from their first effect.
func brokenUntil(r *Record) int64 {
	if r.Flood != nil {
		return r.Flood.From
	}
	if r.Backoff > 0 { // its only rule is that of the retry probe, which follows the recovery
		return r.Repaired
	}
	first, _ := r.Touched()
	return max(r.Repaired, first.From)
}

// ordersAfterFault leaves out those that cause no email anyway.
func (m *Model) ordersAfterFault(r *Record) []record.Order {
	byAddress := slices.ContainsFunc(r.Orders, func(o record.Order) bool { return m.IsCustomer(o.Email) })
	since := brokenUntil(r)
	return Filter(r.Orders, func(o record.Order) bool {
		return o.From > since && o.To != 0 && !r.Refuses(o.Email) && (m.IsCustomer(o.Email) || !byAddress)
	})
}

// TakesOrdersAgain reports whether an order has succeeded after the fault.
func (m *Model) TakesOrdersAgain(r *Record) bool {
	return slices.ContainsFunc(m.ordersAfterFault(r), func(o record.Order) bool { return !failed(o) })
}

// StillFailing returns the orders after the fault, and for how long they have failed, if none has succeeded.
// One whose own email met a rule of the mail server says nothing about the recovery.
func (m *Model) StillFailing(r *Record) ([]record.Order, time.Duration) {
	unexplained := Filter(m.ordersAfterFault(r), func(o record.Order) bool {
		return !slices.ContainsFunc(r.Rows, func(a Attempt) bool { return a.Fault != "" && o.From <= a.From && a.From <= o.To })
	})
	if len(unexplained) == 0 || m.TakesOrdersAgain(r) {
		return nil, 0
	}
	return unexplained, Since(unexplained[len(unexplained)-1].To, unexplained[0].From)
}

// FirstLine leaves out the log that follows an error.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
