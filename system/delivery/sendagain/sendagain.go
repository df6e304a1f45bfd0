// Package sendagain decides the status of a message that an operator has sent again. Bookings, orders and
// requests all report the status of the [Decisive] sending.
//
// It must not import the delivery state machine, because the booking service knows a sending only by its events.
package sendagain

import (
	"slices"
	"strconv"
)

// MaxCopies is how often a message can be sent again.
const MaxCopies = 50

// Keys returns the dedupe key of a first sending, followed by all that its copies can have.
func Keys(first string) []string {
	keys := []string{first}
	for n := range MaxCopies {
		keys = append(keys, first+":resend:"+strconv.Itoa(n+1))
	}
	return keys
}

// Outcome is what became of one sending. A higher one overrules a lower one.
type Outcome int

const (
	Stopped Outcome = iota // cancelled or expired: it was not sent, and will not be
	Failed                 // not sent, but an operator can replay it
	Bounced                // sent, and reported undeliverable
	Unknown                // it may have arrived
	Waiting                // queued, or being sent
	Sent                   // accepted, without a bounce
)

// OfRow returns the outcome of a row with this status, about which the provider has reported these events.
func OfRow(status string, reports []string) Outcome {
	switch status {
	case "SENT":
		if slices.ContainsFunc(reports, IsBounce) {
			return Bounced
		}
		return Sent
	case "UNKNOWN":
		return Unknown
	case "DEAD":
		return Failed
	case "CANCELLED", "EXPIRED":
		return Stopped
	}
	return Waiting
}

// IsBounce reports whether a provider's event says that a copy did not arrive.
func IsBounce(event string) bool {
	return slices.Contains([]string{"bounced", "suppressed", "failed"}, event)
}

// Decisive returns the sending with the highest outcome, and the newest of several. all has the oldest first,
// and must not be empty.
func Decisive[T any](all []T, outcome func(T) Outcome) T {
	best := all[0]
	for _, one := range all[1:] {
		if outcome(one) >= outcome(best) {
			best = one
		}
	}
	return best
}
