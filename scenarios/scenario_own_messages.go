package scenarios

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/faults"
)

// phoneNumber returns the n-th number of a kind. No country has the code 999.
func phoneNumber(kind, n int) string { return fmt.Sprintf("+999%d%07d", kind, n) }

// notifications is how many a schedule gets.
const notifications = 30

// DrawOwnMessages adds what is not the email of a booking: one customer in six gets an SMS, one in twelve a
// reminder, and other services ask for messages. It changes no customer's steps.
func (s *Schedule) DrawOwnMessages(r *rand.Rand) {
	lasts := time.Second
	for i := range s.Customers {
		b := &s.Customers[i]
		lasts = max(lasts, b.At.D())
		if r.IntN(6) == 0 {
			b.Phone, b.NoEmail = phoneNumber(1, i), r.IntN(4) == 0
		}
	}
	// Nothing is due long after the last customer, so the schedule takes no longer.
	delay := func(from Duration) Duration {
		most := min(4*time.Second, max(time.Second, lasts-from.D()))
		return Duration(most/2 + time.Duration(r.Int64N(int64(most/2))).Round(time.Millisecond))
	}
	for i := range s.Customers {
		if b := &s.Customers[i]; r.IntN(24) == 0 || len(b.Then) > 0 && r.IntN(10) == 0 {
			b.Reminder = delay(b.At)
		}
	}
	s.Notifications = make([]Notification, notifications)
	for i := range s.Notifications {
		at := Duration((time.Duration(i) * lasts / notifications).Round(time.Millisecond))
		s.Notifications[i] = drawNotification(r, i, at, delay(at))
	}
}

// drawNotification takes the kinds in turn, so that each schedule has all of them.
func drawNotification(r *rand.Rand, i int, at, delay Duration) Notification {
	n := Notification{Key: fmt.Sprintf("order-%d.%08x", i+1, r.Uint32()), At: at, Kafka: r.IntN(2) == 0, SMS: r.IntN(3) == 0, Urgent: i%3 == 0}
	if n.To = fmt.Sprintf("user%04d@customers.test", i+1); n.SMS {
		n.To = phoneNumber(2, i)
	} else if r.IntN(4) == 0 {
		n.Attachment = 1 + r.IntN(40<<10)
	}
	soon := early(r, time.Second)
	cancel := []Step{{After: early(r, 2*time.Second), Do: Cancel}, {After: soon, Do: Confirm}, {Do: Ask}}
	switch i % 10 {
	case 0:
		n.Kafka, n.Then = false, []Step{{Do: Mistake}, {After: soon, Do: Ask}}
	case 1:
		n.SendAfter, n.Then = delay, []Step{{After: soon, Do: Confirm}}
	case 2:
		n.Kafka, n.OneBatch, n.Attachment = true, true, 0
	case 3:
		n.SendAfter, n.Then = delay, cancel
	case 4:
		n.Expires = Duration(time.Second) + early(r, 3*time.Second)
	case 5:
		n.Then = append(cancel, Step{Do: SendAgain})
	case 6:
		n.Then = []Step{{Do: ConfirmElsewhere}, {After: soon, Do: Confirm}}
	case 7:
		n.Overtaken = true
	case 8:
		if n.Kafka, n.Late = true, true; i < notifications-10 { // the last one stays as it is
			n.Then = []Step{{Do: SendAgain}}
		}
	default:
		n.SendAfter, n.Expires = delay, delay+Duration(2*time.Second)
	}
	return n
}

// HasOwnMessages reports an SMS, a reminder or a notification.
func (s Schedule) HasOwnMessages() bool {
	return Plan{DuringFaults: s.Customers, Notifications: s.Notifications}.wantsOwnMessages()
}

// WithoutOwnMessages returns the schedule in which each customer gets only the email of the booking.
func (s Schedule) WithoutOwnMessages() Schedule {
	s.Customers, s.Notifications = slices.Clone(s.Customers), nil
	for i := range s.Customers {
		b := &s.Customers[i]
		b.Phone, b.NoEmail, b.Reminder = "", false, 0
	}
	return s
}

func (s Schedule) has(fault string) bool {
	return slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return f.Name == fault })
}

// NeedsSMS reports a fault of the SMS provider.
func (s Schedule) NeedsSMS() bool { return s.Needs(faults.NeedsSMS) }

func (s Schedule) ownMessagesProblem() error {
	if s.Monolith && s.HasOwnMessages() {
		return errors.New("a schedule of monolithd has no phone, reminder or notifications")
	}
	for _, b := range s.Customers {
		if b.NoEmail && b.Phone == "" {
			return fmt.Errorf("customer %s has no_email, and so needs a phone", b.ID)
		}
	}
	keys := map[string]bool{}
	for i, n := range s.Notifications {
		if err := n.problem(); err != nil {
			return fmt.Errorf("notification %d: %w", i+1, err)
		}
		if keys[n.Key] {
			return fmt.Errorf("notification %d: an earlier one has the key %q too; a repeat is a step", i+1, n.Key)
		}
		keys[n.Key] = true
	}
	return nil
}

// withOwnMessages gives a scenario the system and the checks for what the schedule has beside tickets.
func (s Schedule) withOwnMessages(scenario *Scenario) {
	system := &scenario.System
	system.SMS = s.NeedsSMS() || slices.ContainsFunc(s.Customers, func(b Booking) bool { return b.Phone != "" }) ||
		slices.ContainsFunc(s.Notifications, func(n Notification) bool { return n.SMS })
	system.OwnTemplates = s.HasOwnMessages() || s.has(faultBacklog) || s.Needs(faults.NeedsDesk)
	if !system.OwnTemplates {
		return
	}
	scenario.Checks = append(scenario.Checks, "delay-is-honoured", "urgent-goes-first", "channels-are-independent")
	expires := slices.ContainsFunc(s.Notifications, func(n Notification) bool { return n.Kafka && n.Late || n.Expires > 0 })
	if expires && !slices.Contains(scenario.Checks, "expiry-is-honoured") {
		scenario.Checks = append(scenario.Checks, "expiry-is-honoured")
	}
	if (s.has(faultBacklog) || s.has("sms-fails")) && !s.NoSweeper && !s.DefaultSettings {
		system.SweepGrace = time.Minute // the sweeper cannot know how long a backlog or the pause after a 503 lasts
	}
	// As for tickets, which of them a fault may keep from their recipients is for the other checks.
	scenario.Undelivered = func(Variant, Plan) int {
		return 3*len(s.Customers) + len(s.Notifications) + len(s.Faults)*(backlogEmails+urgentEmails)
	}
}

// everyWayIn gives the first customers of a scenario what [Schedule.DrawOwnMessages] draws.
func everyWayIn(s Scenario, customers int) Scenario {
	s.System.SMS, s.System.OwnTemplates = true, true
	s.Checks = append(s.Checks, "delay-is-honoured", "expiry-is-honoured")
	s.Undelivered = func(_ Variant, p Plan) int { return p.mayExpire() }
	adjust := s.Adjust
	s.Adjust = func(p *Plan, r *rand.Rand) {
		if adjust != nil {
			adjust(p, r)
		}
		drawn := Schedule{Customers: p.DuringFaults[:min(customers, len(p.DuringFaults))]}
		drawn.DrawOwnMessages(r)
		p.Notifications = drawn.Notifications
	}
	return s
}

// mayExpire counts the notifications that need not arrive, although nobody cancels them.
func (p Plan) mayExpire() (count int) {
	for _, n := range p.Notifications {
		count += btoi((n.Late || n.Expires > 0) && !slices.ContainsFunc(n.Then, func(s Step) bool { return s.Do == Cancel || s.Do == SendAgain }))
	}
	return count
}

// The customers of own-messages come until its last fault has ended.
const ownCustomers, ownRate = 560, 20

// ownMessages has each kind of message, and the faults that are about them one after the other.
func ownMessages() Scenario {
	const name = "own-messages"
	s, err := drawOwnMessages(atLeastOnce(), 0).Scenario(name)
	if err != nil {
		panic(err) // a test draws it
	}
	s.Title = "SMS, reminders, urgent and delayed messages and unsubscribes, while each provider fails in turn"
	s.Minimums.Confirmed, s.Load = 300, Load{Bookings: ownCustomers, PerSecond: ownRate}
	s.Proves, s.Drawn = []string{"M6-01", "M6-06", "OB-11", "A2-10", "C-04", "C-13"}, drawOwnMessages
	return s
}

func drawOwnMessages(v Variant, seed uint64) *Schedule {
	const second = Duration(time.Second)
	s := &Schedule{Seed: seed, Variant: v.Name(), NoSweeper: true, Faults: []Scheduled{
		{Name: faultUnsubscribe},
		{Name: "sms-fails", Lasts: 3 * second},
		{Name: "sms-provider-down", After: 3 * second, Lasts: 4 * second},
		{Name: faultBacklog, After: 9 * second},
		// An outage excuses an urgent email that still waits, so the backlog must end first, on a busy machine too.
		{Name: "mail-server-down", After: 23 * second, Lasts: 4 * second},
	}}
	r := rng(seed, "own-messages", "schedule")
	var err error
	if s.Customers, err = DrawCustomers(r, ownCustomers, ownRate, false); err != nil {
		panic(err) // the numbers are fixed
	}
	s.DrawOwnMessages(r)
	return s
}
