// Package booking keeps bookings, and publishes an event for each change.
//
// Each transition locks the booking's row, changes it and writes one event to
// the outbox in the same transaction: both are committed or neither. Since the
// lock is held while the event is inserted, events of one booking have ids in
// the order of their commits, and the relay publishes them in that order.
//
//	        create            confirm
//	(none) ───────▶ NEW ───────────────────▶ CONFIRMED      BookingConfirmed
//	                 │                        │     ▲
//	                 │ cancel          cancel │     │ reopen: generation + 1
//	                 ▼                        ▼     │
//	                 └───────────────▶ CANCELLED ───┘       BookingCancelled,
//	                                                        BookingReopened
//
// A client that never received the answer may repeat every operation: the second
// time it changes nothing, and returns the booking as it is. From the second generation on,
// a change must name the generation that the client has seen. Otherwise a late repetition
// of "cancel" would cancel a booking that was reopened meanwhile.
//
// If the reply to COMMIT is lost, the error is [ErrOutcomeUnknown], never "failed".
// The client then repeats the request.
//
// Crash points: before COMMIT nothing has happened. After COMMIT everything has, and
// a repetition finds it. A lost NOTIFY costs the relay one poll.
//
// A recipient must not be empty, and is not checked further: the mail service finds
// out whether an address is valid (AC5).
//
// Package booking must never import anything that sends email.
//
// Terms (docs/glossary.md): crash point, dedupe key, generation, parked event, reported status, ticket.
package booking
