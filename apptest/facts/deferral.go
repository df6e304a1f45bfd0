package facts

import (
	"slices"

	"mailproof/apptest/faults"
)

// AccountRejected is the fault in which the mail server rejects the login and MAIL.
const AccountRejected = faults.AccountRejected

// minCircles is how often in a row a sender must try a deferred address to show that it gets to no other.
const minCircles = 3

// CirclesAtDeferral reports whether the deferred address was tried again and again since any other email first arrived.
func CirclesAtDeferral(r *Run) bool {
	var progress int64
	for _, d := range r.Arrived() {
		progress = max(progress, d.Copies[0].From)
	}
	return len(Filter(r.AttemptsTo[r.Deferral.Recipient], func(a Attempt) bool { return a.From > progress })) >= minCircles
}

// endlesslyDeferred reports whether an attempt is one of those that may go on for as long as the deferral does. They
// must not keep the clock from moving.
func endlesslyDeferred(rec *Record, h *History, a Attempt) bool {
	own := h.AttemptsTo[RecipientOf(a)]
	return rec.Defers(RecipientOf(a)) && a.Fault != "" && slices.IndexFunc(own, func(b Attempt) bool { return b.ID == a.ID }) >= maxTouches
}
