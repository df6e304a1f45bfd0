package facts

import (
	"slices"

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
