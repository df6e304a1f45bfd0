package runner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
	"uuid"

	"mailproof/fakes/script"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
	"mailproof/loadgen"
)

// Booking is one customer of the workload.
type Booking struct {
	ID        string `json:"id"`
	Recipient string `json:"recipient"` // of its own, except with [Workload.SharedAddresses]
	// At is the intended time of the confirmation, from the start of its phase.
	At Duration `json:"at"`
	// Sends is how often the customer sends the confirmation at once; 0 means once.
	Sends int `json:"sends,omitempty"`
	// Overtaken lets a cancellation reach the mail service before the confirmation. The customer's
	// own cancellation must follow.
	Overtaken bool `json:"overtaken,omitempty"`
	// Then is what the customer does after the confirmation, in this order.
	Then []Step `json:"then,omitempty"`
	// Phone gets the ticket as an SMS too, or with NoEmail only that. It is the customer's own.
	Phone   string `json:"phone,omitempty"`
	NoEmail bool   `json:"no_email,omitempty"`
	// Reminder is the time from At to an email that the booking's cancellation must stop; 0 means none.
	Reminder Duration `json:"reminder,omitzero"`
}

func (b Booking) String() string {
	text := fmt.Sprintf("%s confirms at %.1f s", b.Recipient, b.At.D().Seconds())
	if b.Overtaken {
		text = "a cancellation arrives first; " + text
	}
	if b.Phone != "" {
		text += ", with an SMS to " + b.Phone
	}
	if b.Reminder > 0 {
		text += fmt.Sprintf(", with a reminder after %.1f s", b.Reminder.D().Seconds())
	}
	for _, s := range b.Then {
		request := string(s.Do)
		if s.Generation > 0 {
			request += fmt.Sprintf(" of generation %d", s.Generation)
		}
		if s.Together {
			text += " together with " + request
			continue
		}
		text += fmt.Sprintf(", %s after %.1f s", request, s.After.D().Seconds())
	}
	return text
}

// Duration is written as "1.5s".
type Duration = script.Duration

// Step is what a customer does next, or what happens to the records of the booking.
type Step struct {
	// After is the pause since the step before was acknowledged.
	After Duration `json:"after"`
	Do    Deed     `json:"do"`
	// Together sends the request at the same moment as the step before, or as the confirmation. After
	// is then its delay from that moment.
	Together bool `json:"together,omitempty"`
	// Generation is the generation of the booking that the request names. An old one makes it a request that was
	// delayed on its way. 0 means the latest that the customer has seen.
	Generation int `json:"generation,omitempty"`
	// Only the step of a [Notification] has these.
	Transaction
	Replacement
}

// Deed is the kind of a [Step].
type Deed string

// What customers do. The last three put a record on the topic once more.
const (
	Confirm          Deed = "confirm" // once more
	Cancel           Deed = "cancel"
	Reopen           Deed = "reopen"
	Ask              Deed = "ask" // what the booking service knows of the email
	CancelAgain      Deed = "cancel-again"
	ConfirmAgain     Deed = "confirm-again"
	ConfirmElsewhere Deed = "confirm-elsewhere" // by another producer, with another event id
)

// Plan is the whole workload of a variant, drawn before it starts.
type Plan struct {
	Baseline     []Booking // before the first fault
	DuringFaults []Booking
	// Notifications are asked for beside the customers of DuringFaults.
	Notifications []Notification
}

// recipients returns the addresses of the customers who come during the faults, in order of arrival.
func (p Plan) recipients() []string {
	all := make([]string, len(p.DuringFaults))
	for i, b := range p.DuringFaults {
		all[i] = b.Recipient
	}
	return all
}

// phones returns the numbers of those among them who have one.
func (p Plan) phones() (all []string) {
	for _, b := range p.DuringFaults {
		if b.Phone != "" {
			all = append(all, b.Phone)
		}
	}
	return all
}

// operations counts the customers' operations, distinct by name and email.
func (p Plan) operations() int {
	n := len(p.Baseline) + len(p.DuringFaults) + len(p.Notifications)
	for _, b := range p.DuringFaults {
		generation, seen := 1, map[string]bool{}
		for _, s := range b.Then {
			switch s.Do {
			case Reopen:
				if !b.races() { // else it may be refused
					generation++
				}
				fallthrough
			case Cancel, Ask:
				seen[fmt.Sprint(s.Do, generation)] = true
			}
		}
		n += len(seen) + btoi(b.Reminder > 0)
	}
	return n
}

// maxLoad is how long customers come at most while faults go on, unless [Load.Bookings] last longer.
const maxLoad = 20 * time.Minute

// reserve is the number of customers who come after the Bookings, if the faults have not ended by then.
func (l Load) reserve() int {
	if !l.UntilFaultsEnd || l.Bookings == 0 { // a schedule draws its customers itself
		return 0
	}
	return max(0, int(l.PerSecond*maxLoad.Seconds())-l.Bookings)
}

// DrawPlan draws arrivals with exponential gaps. It depends on the seed, the
// scenario and the load only, so that all policies of a scenario see the same
// workload.
func DrawPlan(seed uint64, scenario string, l Load) (Plan, error) {
	r := NewRand(seed, scenario, "workload")
	baseline, err := drawBookings(r, l.Baseline, l.PerSecond, "base")
	if err != nil {
		return Plan{}, err
	}
	bookings, err := drawBookings(r, l.Bookings+l.reserve(), l.PerSecond, "guest")
	if err != nil {
		return Plan{}, err
	}
	drawAddresses(NewRand(seed, scenario, "workload addresses"), bookings[:l.Bookings])
	drawCancels(NewRand(seed, scenario, "workload cancels"), bookings[:l.Bookings], l.Cancels)
	return Plan{Baseline: baseline, DuringFaults: bookings}, nil
}

func drawBookings(r *rand.Rand, n int, perSecond float64, who string) ([]Booking, error) {
	arrivals, err := loadgen.Draw(loadgen.Poisson{N: n, PerSecond: perSecond}, r, func(i int, at time.Duration) Booking {
		return Booking{ID: DrawUUID(r), Recipient: fmt.Sprintf("%s%04d@customers.test", who, i+1), At: Duration(at)}
	})
	if err != nil {
		return nil, err
	}
	bookings := make([]Booking, len(arrivals))
	for i, a := range arrivals {
		bookings[i] = a.Op
	}
	return bookings, nil
}

// drawAddresses gives one in twenty customers an address that is allowed and rare.
func drawAddresses(r *rand.Rand, bookings []Booking) {
	for n, i := range r.Perm(len(bookings))[:len(bookings)/20] {
		who, _, _ := strings.Cut(bookings[i].Recipient, "@")
		bookings[i].Recipient = targets.UnusualAddress(who, n)
	}
}

// cancelWithin is the longest time from a confirmation to its cancellation. It ends well after
// the email has arrived.
const cancelWithin = 2 * time.Second

func drawCancels(r *rand.Rand, bookings []Booking, n int) {
	for _, i := range r.Perm(len(bookings))[:min(n, len(bookings))] {
		bookings[i].Then = []Step{{After: DrawEarly(r, cancelWithin), Do: Cancel}}
	}
}

// DrawEarly draws a time below most. Half of them lie in the first quarter.
func DrawEarly(r *rand.Rand, most time.Duration) Duration {
	u := r.Float64()
	return Duration(time.Duration(u * u * float64(most)).Round(time.Millisecond))
}

// DrawUUID makes a version 4 UUID from r.
func DrawUUID(r *rand.Rand) string {
	var id uuid.UUID
	for i := range id {
		id[i] = byte(r.Uint32())
	}
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id.String()
}

// DrawChanges draws what a customer changes after the confirmation.
func DrawChanges(r *rand.Rand) (overtaken bool, then []Step) {
	cancel := Step{After: DrawEarly(r, 3*time.Second), Do: Cancel}
	soon := DrawEarly(r, time.Second)
	switch r.IntN(10) {
	case 0:
		// The customer cancels late, so only the tombstone of the early cancellation can stop the email.
		return true, []Step{{After: Duration(faults.LateReply), Do: Cancel}}
	case 1, 2:
		return false, []Step{cancel, {After: soon, Do: Reopen}}
	case 3:
		return false, []Step{cancel, {After: soon, Do: Reopen}, {After: soon, Do: CancelAgain}}
	case 4:
		return false, []Step{cancel, {After: soon, Do: ConfirmAgain}}
	case 5:
		return false, []Step{{After: soon, Do: ConfirmElsewhere}, cancel}
	default:
		return false, []Step{cancel, {After: soon, Do: Ask}}
	}
}

// GroupOfCustomers returns new bookings that arrive at a fixed pace.
func GroupOfCustomers(env *Env, group string, size int, pace time.Duration) []Booking {
	bookings := make([]Booking, size)
	for i := range bookings {
		id := fmt.Sprintf("%s-%d-%d", group, env.Seed, i+1)
		bookings[i] = Booking{ID: id, Recipient: id + "@customers.test", At: Duration(time.Duration(i) * pace)}
	}
	return bookings
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
