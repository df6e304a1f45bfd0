package verify

import (
	"github.com/anishathalye/porcupine"

	"mailproof/harness/evidence"
)

// booking is the state of one booking in the model.
type booking struct {
	status     bookingStatus
	generation int
}

type bookingStatus int

const (
	bookingNew bookingStatus = iota // or it does not exist yet
	bookingConfirmed
	bookingCancelled
)

// bookingModel says what requests do to a booking, one at a time. It is written from the
// documented rules, and shares no code with the system.
type bookingModel struct {
	confirmed string // the status of a confirmed booking
	// orders are created by their confirmation, and have one generation.
	orders bool
	// requiresGeneration: from the second generation on, a change that names none is refused.
	requiresGeneration bool
}

func (m bookingModel) porcupine() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return booking{bookingNew, 1} },
		Step: func(state, request, _ any) (bool, any) { return m.step(state.(booking), request.(*evidence.Op)) },
	}
}

// step reports whether the answer to o is the right one in state b, and returns the next state.
func (m bookingModel) step(b booking, o *evidence.Op) (bool, booking) {
	next, allowed := m.apply(b, o)
	lacksGeneration := m.requiresGeneration && b.generation > 1 && o.Generation == 0
	if lacksGeneration && next != b {
		next, allowed = b, false
	}
	switch {
	case o.Outcome == evidence.OpUnknown:
		return true, next
	case o.Saw == nil:
		return allowed, next
	case o.Saw.Status == "": // there is no such booking
		return b.status == bookingNew, b
	}
	return allowed == (o.Outcome == evidence.OpOK) && m.shows(o.Saw, next) &&
		(o.Saw.Changed == nil || *o.Saw.Changed == (next != b)), next
}

func (m bookingModel) shows(saw *evidence.BookingState, b booking) bool {
	status := map[string]bookingStatus{m.confirmed: bookingConfirmed, stCancelled: bookingCancelled}[saw.Status]
	return status == b.status && (saw.Generation == 0 || saw.Generation == b.generation)
}

// apply carries out a request, if the state allows it.
func (m bookingModel) apply(b booking, o *evidence.Op) (next booking, allowed bool) {
	switch {
	case o.Name == "ask":
		return b, true
	case m.orders && o.Name == "confirm" && b.status == bookingCancelled: // a repeat finds the order as it is
		return b, true
	case m.orders && o.Name == "cancel" && b.status == bookingNew, o.Generation > b.generation:
		return b, false
	case o.Generation > 0 && o.Generation < b.generation: // that generation was cancelled and reopened
		return b, o.Name != "confirm"
	case o.Name == "cancel":
		return booking{bookingCancelled, b.generation}, true
	case o.Name == "confirm" && b.status != bookingCancelled:
		return booking{bookingConfirmed, b.generation}, true
	case o.Name == "reopen" && b.status == bookingCancelled:
		return booking{bookingConfirmed, b.generation + 1}, true
	}
	repeat := o.Name == "reopen" && o.Generation == 0 && b.generation > 1
	return b, repeat
}
