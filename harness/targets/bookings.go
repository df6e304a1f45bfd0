package targets

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"mailproof/harness/evidence"
)

// Bookings is the customer of bookingd.
type Bookings struct {
	client         *client
	fallbackLocale string   // of the SMS that they must get
	bySMS          sync.Map // booking → channels
}

// Book makes a booking that is not confirmed yet; no email follows.
func (b *Bookings) Book(ctx context.Context, booking, recipient string) error {
	created := b.client.post(ctx, "/bookings", b.channelsOf(booking).with(requestOf(booking, recipient)))
	if created.err != nil {
		return fmt.Errorf("create %s: %w", booking, created.err)
	}
	return nil
}

// Confirm books and confirms. If the booking fails, the outcome is fail, because no confirmation was sent.
// The error is the reason of an outcome other than ok.
func (b *Bookings) Confirm(ctx context.Context, booking, recipient string) (evidence.OpOutcome, error) {
	if err := b.Book(ctx, booking, recipient); err != nil {
		return evidence.OpFail, err
	}
	return b.ConfirmBooked(ctx, booking)
}

// ConfirmBooked confirms a booking that was made: one request, for measurements
// that start with the confirmation. The error is the reason of an outcome other
// than ok.
func (b *Bookings) ConfirmBooked(ctx context.Context, booking string) (evidence.OpOutcome, error) {
	return b.act(ctx, booking, "confirm")
}

func (b *Bookings) act(ctx context.Context, booking, op string) (evidence.OpOutcome, error) {
	a := b.client.post(ctx, "/bookings/"+booking+"/"+op, map[string]any{})
	if a.err != nil {
		return a.outcome, fmt.Errorf("%s %s: %w", op, booking, a.err)
	}
	return a.outcome, nil
}

// Request implements [Answering].
func (b *Bookings) Request(ctx context.Context, o *evidence.Op, way Way) {
	path := "/bookings/" + o.Booking
	if o.Name == "ask" {
		b.client.send(ctx, way.Process, http.MethodGet, path, nil).into(o)
		if o.Saw != nil && o.Saw.Generation > 0 { // the answer is about the latest email
			o.Key = ticketKey(o.Booking, o.Saw.Generation)
		}
		return
	}
	if o.Name == "confirm" && !way.Booked {
		if err := b.Book(ctx, o.Booking, o.Recipient); err != nil {
			o.Outcome, o.Err = evidence.OpFail, err.Error()
			return
		}
	}
	body := map[string]any{}
	if o.Generation > 0 {
		body["generation"] = o.Generation
	}
	b.client.send(ctx, way.Process, http.MethodPost, path+"/"+o.Name, body).into(o)
}

// Mistake makes the request that must be refused, if this customer makes one. The outcome is ok when
// the answer says what is wrong.
func (b *Bookings) Mistake(ctx context.Context, booking string) (made bool, outcome evidence.OpOutcome, why error) {
	m, made := mistakeOf(booking)
	if !made {
		return false, "", nil
	}
	request := requestOf(booking, "guest@customers.test")
	request[m.field] = m.value
	a := b.client.post(ctx, "/bookings", request)
	switch {
	case a.outcome == evidence.OpOK:
		return true, evidence.OpFail, fmt.Errorf("%s %.40q was accepted", m.field, fmt.Sprint(m.value))
	case a.status == 0 || a.outcome == evidence.OpUnknown,
		strings.Contains(a.err.Error(), "too many requests at once"): // the request was not read
		return true, evidence.OpUnknown, a.err
	case a.status >= 500 || !strings.Contains(a.err.Error(), m.named):
		return true, evidence.OpFail, fmt.Errorf("%s %.40q got %w, which does not name %s", m.field, fmt.Sprint(m.value), a.err, m.named)
	}
	return true, evidence.OpOK, nil
}

// ReportedStatus is what the booking service says about the email of a booking:
// pending, sent, failed, cancelled, too-late; "" of a booking that was never
// confirmed.
func (b *Bookings) ReportedStatus(ctx context.Context, booking string) (string, error) {
	var body statusOfBooking
	err := b.client.get(ctx, "/bookings/"+booking, &body)
	return body.Mail.Status, err
}

type statusOfBooking struct {
	Generation int
	Mail, SMS  struct{ Status string }
}

// reportedStatus returns the status of each channel that the booking asked for, by the key of its
// latest generation.
func (b *Bookings) reportedStatus(ctx context.Context, booking string) (map[string]string, error) {
	var body statusOfBooking
	if err := b.client.get(ctx, "/bookings/"+booking, &body); err != nil {
		return nil, err
	}
	all := map[string]string{}
	key := ticketKey(booking, body.Generation)
	c := b.channelsOf(booking)
	if !c.noEmail {
		all[key] = body.Mail.Status
	}
	if c.phone != "" {
		all[key+smsSuffix] = body.SMS.Status
	}
	return all, nil
}

// smsSuffix makes the key of a ticket's SMS from that of its email.
const smsSuffix = ":sms"

// channels are those of a customer who wants an SMS.
type channels struct {
	phone   string
	noEmail bool
}

// BySMS lets a booking that is not made yet ask for its ticket by SMS: as well as by email, or instead.
func (b *Bookings) BySMS(booking, phone string, noEmail bool) {
	b.bySMS.Store(booking, channels{phone, noEmail})
}

// channelsOf is zero for a booking that wants only an email.
func (b *Bookings) channelsOf(booking string) channels {
	stored, _ := b.bySMS.Load(booking)
	c, _ := stored.(channels)
	return c
}

// with adds the channels to the request of a booking.
func (c channels) with(request map[string]any) map[string]any {
	switch {
	case c.noEmail:
		request["phone"], request["channels"] = c.phone, []string{"SMS"}
		delete(request, "recipient")
	case c.phone != "":
		request["phone"], request["channels"] = c.phone, []string{"EMAIL", "SMS"}
	}
	return request
}

// AddSMS makes an operation on a booking's email one on its SMS too, or on that alone.
func (b *Bookings) AddSMS(o *evidence.Op) {
	c := b.channelsOf(o.Booking)
	if c.phone == "" || o.Name == "refusal" {
		return
	}
	sms := evidence.Part{Key: o.Key + smsSuffix, Recipient: c.phone, Terms: evidence.Terms{SMS: true, Event: o.Key}}
	if o.Email != nil {
		sms.Email = ticketSMS(o.Booking, b.fallbackLocale)
	}
	if c.noEmail {
		o.Key, o.Recipient, o.Email, o.Terms = sms.Key, sms.Recipient, sms.Email, sms.Terms
	} else {
		o.Also = []evidence.Part{sms}
	}
}
