package targets

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"sync"

	"golang.org/x/sync/errgroup"

	"mailproof/harness/evidence"
)

// Answering is the customer of a system whose answers show the state of the booking. Only such
// customers can send requests that race.
type Answering interface {
	// Book prepares a booking, so that its confirmation is a single request. No email follows.
	Book(ctx context.Context, booking, recipient string) error
	// Request sends the confirm, cancel, reopen or ask that o describes, and writes the outcome and
	// the answer into o.
	Request(ctx context.Context, o *evidence.Op, way Way)
	// ReportedStatus is what the system says about the email of a booking.
	ReportedStatus(ctx context.Context, booking string) (string, error)
}

// Way says how a request is sent.
type Way struct {
	Booked bool // [Answering.Book] has succeeded
	// Process is 0 for the process that all requests go to, 1 for the next one, and so on.
	Process int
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

// reportedAtOnce limits the parallel requests to the booking service.
const reportedAtOnce = 8

// reported asks the system what it says of the ticket of each booking. ask returns that
// by the key of each channel.
func reported(ctx context.Context, rows []evidence.MailState, ask func(ctx context.Context, booking string) (map[string]string, error)) (map[string]string, error) {
	var mu sync.Mutex
	all := map[string]string{}
	asked := map[string]bool{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(reportedAtOnce)
	for _, row := range rows {
		if row.Booking == "" || asked[row.Booking] {
			continue
		}
		asked[row.Booking] = true
		group.Go(func() error {
			statuses, err := ask(ctx, row.Booking)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, statuses)
			return err
		})
	}
	return all, group.Wait()
}
