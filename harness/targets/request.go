package targets

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"mailproof/harness/evidence"
)

// Answering is a [Target] whose answers show the state of the booking. Only its customers can
// send requests that race.
type Answering interface {
	// Book prepares a booking, so that its confirmation is a single request. No email follows.
	Book(ctx context.Context, booking, recipient string) error
	// Request sends the confirm, cancel, reopen or ask that o describes, and writes the outcome and
	// the answer into o.
	Request(ctx context.Context, o *evidence.Op, way Way)
}

// Way says how a request is sent.
type Way struct {
	Booked bool // [Answering.Book] has succeeded
	// Process is 0 for the process that all requests go to, 1 for the next one, and so on.
	Process int
}

var (
	_ Answering = (*Pipeline)(nil)
	_ Answering = (*Monolith)(nil)
)

// Request implements [Answering].
func (p *Pipeline) Request(ctx context.Context, o *evidence.Op, way Way) {
	path := "/bookings/" + o.Booking
	if o.Name == "ask" {
		p.bookings.send(ctx, way.Process, http.MethodGet, path, nil).into(o)
		if o.Saw != nil && o.Saw.Generation > 0 { // the answer is about the latest email
			o.Key = ticketKey(o.Booking, o.Saw.Generation)
		}
		return
	}
	if o.Name == "confirm" && !way.Booked {
		if err := p.Book(ctx, o.Booking, o.Recipient); err != nil {
			o.Outcome, o.Err = evidence.OpFail, err.Error()
			return
		}
	}
	body := map[string]any{}
	if o.Generation > 0 {
		body["generation"] = o.Generation
	}
	p.bookings.send(ctx, way.Process, http.MethodPost, path+"/"+o.Name, body).into(o)
}

// Book does nothing: one request places an order.
func (*Monolith) Book(context.Context, string, string) error { return nil }

// Request implements [Answering].
func (m *Monolith) Request(ctx context.Context, o *evidence.Op, way Way) {
	method, path, body := http.MethodPost, "/orders/"+o.Booking+"/"+o.Name, any(map[string]any{})
	switch o.Name {
	case "confirm":
		path = "/orders"
		body = requestOf(o.Booking, o.Recipient)
	case "ask":
		method, path, body = http.MethodGet, "/orders/"+o.Booking, nil
	}
	m.p.bookings.send(ctx, way.Process, method, path, body).into(o)
}

// into writes the answer of bookingd or monolithd into o.
func (a answer) into(o *evidence.Op) {
	var said struct {
		evidence.BookingState
		Email     string
		Mail, SMS struct{ Status string }
		Error     struct{ Booking *evidence.BookingState }
	}
	if json.Unmarshal(a.body, &said) != nil { // the body was lost
		said.Status, said.Error.Booking = "", nil
	}
	switch o.Outcome = a.outcome; {
	case a.outcome == evidence.OpOK && said.Status != "":
		o.Saw, o.Answer = &said.BookingState, cmp.Or(said.Email, said.Mail.Status, said.SMS.Status)
	case a.status == http.StatusConflict:
		o.Saw = said.Error.Booking
	case a.status == http.StatusNotFound:
		o.Saw = &evidence.BookingState{}
	}
	if a.err != nil {
		o.Err = a.err.Error()
	}
}
