package trace

import (
	"fmt"
	"slices"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/holds"
)

// Note says what has become of the booking or the request of a message.
type Note struct {
	Tone, Text string
	Event      int64 // the parked event that it tells of, or 0
	IsOpen     bool  // that event waits for an operator
}

func (n Note) String() string {
	if n.IsOpen {
		return fmt.Sprintf("%s It waits for an operator as parked event %d.", n.Text, n.Event)
	}
	return n.Text
}

const nothingIsSent = "none can be sent or replayed"

// Note tells of an event that a search has found.
func (e ParkedEvent) Note() Note {
	switch {
	case e.DiscardedAt != nil:
		return Note{Tone: Unsure, Event: e.ID, Text: fmt.Sprintf(
			"An event about this could not be handled, so its message or its cancellation may be missing. %s discarded it on %s (event %d).",
			e.DiscardedBy, Clock(*e.DiscardedAt), e.ID)}
	case e.Hold != nil:
		return Note{Tone: Bad, Event: e.ID, IsOpen: true, Text: fmt.Sprintf(
			"The cancellation of %s could not be handled, so its messages are on hold: %s.", e.Hold, nothingIsSent)}
	}
	return Note{Tone: Bad, Event: e.ID, IsOpen: true, Text: "An event about this could not be handled, so its message may be missing."}
}

// notes tell of the message's cancellation, and of the events about it that could not be handled.
func (m Facts) notes() (all []Note) {
	switch {
	case m.cancellation == holds.Stored && m.Row.Status != delivery.Cancelled:
		all = append(all, Note{Tone: Neutral, Text: storedCancellation(m.Row)})
	case m.cancellation == holds.Held && !slices.ContainsFunc(m.parked, m.isHeldBy):
		all = append(all, Note{Tone: Unsure, Text: "A cancellation was received and is not stored yet, so its messages are on hold: " + nothingIsSent + "."})
	}
	for _, e := range m.parked {
		isOfEarlierGeneration := e.isOpenCancellation() && !m.isHeldBy(e)
		if !isOfEarlierGeneration {
			all = append(all, e.Note())
		}
	}
	return all
}

func (m Facts) isHeldBy(e ParkedEvent) bool {
	return e.isOpenCancellation() && (e.Hold.Key != "" || e.Hold.Generation >= m.Row.Generation)
}

func storedCancellation(r delivery.Row) string {
	text := "This message has been cancelled."
	if IsTicket(r) {
		text = "This ticket has been cancelled."
	}
	if r.Status == delivery.Sent {
		text += " That was too late to stop it."
	}
	return text + " It cannot be sent again."
}

// IsTicket reports that a row is the confirmation of a booking.
func IsTicket(r delivery.Row) bool { return r.BookingID != "" && !contract.IsRequestKey(r.DedupeKey) }
