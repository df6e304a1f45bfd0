package facts

import (
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// LastRepeat returns a customer's last one that began before an instant.
func LastRepeat(all []record.Repeat, customer string, before int64) (record.Repeat, bool) {
	for _, p := range slices.Backward(all) {
		if p.Email == customer && p.From <= before {
			return p, true
		}
	}
	return record.Repeat{}, false
}

// Resent reports whether a customer's order was sent again with the same $N.
func (r *Record) Resent(customer string) bool {
	return slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return resends(p, customer) })
}

// Returned reports whether a customer has placed a second order.
func (r *Record) Returned(customer string) bool {
	return slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return p.Email == customer && p.InPlaceOf != "" })
}

// NumberFor is $N for the next try to open an email. One that follows a customer's second order may be
// for either, so the tries take turns.
func NumberFor(repeats []record.Repeat, opens []record.Open, a Attempt) int {
	tries := slices.DeleteFunc(slices.Clone(opens), func(o record.Open) bool { return o.Row != a.ID })
	if p, _ := LastRepeat(repeats, RecipientOf(a), a.From); p.InPlaceOf != "" && len(tries)%2 == 0 {
		return application.Number(p.InPlaceOf)
	}
	return application.Number(RecipientOf(a))
}

// confirmed reports whether an order has succeeded, at first or when it was sent again.
func (r *Record) confirmed(o record.Order) bool {
	return !failed(o) || slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return resends(p, o.Email) && !failed(p.Order) })
}

func resends(p record.Repeat, customer string) bool { return p.Email == customer && p.InPlaceOf == "" }

// unconfirmed reports whether each try of an order has failed, and not because its address is refused.
func (r *Record) unconfirmed(o record.Order) bool { return !r.confirmed(o) && !r.Refuses(o.Email) }

// Owes reports whether the application has taken the order of a returning customer: it succeeded, or it failed
// because the provider refused its email.
func (r *Record) Owes(p record.Repeat) bool {
	refused := func(a Attempt) bool { return RecipientOf(a) == p.Email && a.From >= p.From && Permanent(a) }
	return !failed(p.Order) || slices.ContainsFunc(r.Rows, refused)
}

// Hung counts the runs of order that mailproof had to end.
func (r *Record) Hung() int {
	return len(Filter(r.Orders, func(o record.Order) bool { return o.Hung })) + len(Filter(r.Repeats, func(p record.Repeat) bool { return p.Hung }))
}

// RecoveredOrders counts the failed orders that succeeded when they were sent again.
func RecoveredOrders(r *Record) int {
	return len(slices.DeleteFunc(slices.Clone(r.Orders), func(o record.Order) bool { return o.Failed == "" || !r.confirmed(o) }))
}
