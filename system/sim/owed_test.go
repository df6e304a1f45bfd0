package sim

import (
	"slices"
	"strings"

	"mailproof/system/provider"
)

// This file says which emails are owed, to whom and under which key. It follows the requirements, and must not call the
// system's own functions for that: a defect in one of them would then be expected.

var intents = []intent{firstTicket, secondTicket, reminder}

// keyOf is the dedupe key that an email must have (OB-06, C-10).
func keyOf(booking string, of intent) string {
	switch of {
	case firstTicket:
		return "ticket:" + booking
	case secondTicket:
		return "ticket:" + booking + ":v2"
	default:
		return "request:" + booking
	}
}

// recipientOf gives each booking its own domain, so that the scheduler can take their failures for the provider's.
func recipientOf(booking string) string { return "guest@customer" + booking + ".test" }

// isAskedFor reports whether one of the customer's events asks for the email with this key.
func (w *world) isAskedFor(booking, key string) bool {
	return strings.ContainsFunc(w.Customers[booking[0]-'0'], func(letter rune) bool {
		asked := letters[letter].asks
		return asked != 0 && keyOf(booking, asked) == key
	})
}

// recordWithKey finds a row by its key alone, as the table's unique index does.
func (w *world) recordWithKey(booking, key string) *record {
	i := slices.IndexFunc(intents, func(of intent) bool { return keyOf(booking, of) == key })
	if i < 0 {
		w.violation("wrong: booking %s has no email with the key %q", booking, key)
		i = 0 // the run ends after this step
	}
	return w.record(booking, intents[i])
}

// checkMessage compares what the mail server gets with what is owed for the claimed row.
func (w *world) checkMessage(r *record, m provider.Message) {
	switch {
	case !w.isAskedFor(r.who, r.key):
		w.violation("wrong: nobody has asked for %s", r.key)
	case m.To != recipientOf(r.who):
		w.violation("wrong: %s goes to %q", r.key, m.To)
	case m.IdempotencyKey != r.key || string(m.Bytes) != r.key:
		w.violation("wrong: %s is sent under the key %q, with the text of %q", r.key, m.IdempotencyKey, m.Bytes)
	}
}
