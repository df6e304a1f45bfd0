package runner

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/verify"
)

// notifications is how many a schedule gets.
const notifications = 30

// DrawOwnMessages adds what is not the email of a booking: one customer in six gets an SMS, one in twelve a
// reminder, and other services ask for messages. It changes no customer's steps.
func (w *Workload) DrawOwnMessages(r *rand.Rand) {
	for i := range w.Customers {
		if b := &w.Customers[i]; r.IntN(6) == 0 {
			b.Phone, b.NoEmail = responses.PhoneNumber(1, i), r.IntN(4) == 0
		}
	}
	delay := w.drawReminders(r)
	w.drawNotifications(func(i int, at Duration) Notification { return drawNotification(r, i, at, delay(at)) })
}

// lastBooking is when the last customer comes, after a second at the earliest.
func (w *Workload) lastBooking() time.Duration {
	last := time.Second
	for _, b := range w.Customers {
		last = max(last, b.At.D())
	}
	return last
}

// drawReminders gives the schedule random reminders, and returns the generator of their delays. Nothing is due long after
// the last customer, so the reminders do not prolong the run.
func (w *Workload) drawReminders(r *rand.Rand) (delay func(from Duration) Duration) {
	lasts := w.lastBooking()
	delay = func(from Duration) Duration {
		most := min(4*time.Second, max(time.Second, lasts-from.D()))
		return Duration(most/2 + time.Duration(r.Int64N(int64(most/2))).Round(time.Millisecond))
	}
	for i := range w.Customers {
		if b := &w.Customers[i]; r.IntN(24) == 0 || len(b.Then) > 0 && r.IntN(10) == 0 {
			b.Reminder = delay(b.At)
		}
	}
	return delay
}

// drawNotifications spreads them over the time in which customers come.
func (w *Workload) drawNotifications(draw func(i int, at Duration) Notification) {
	lasts := w.lastBooking()
	w.Notifications = make([]Notification, notifications)
	for i := range w.Notifications {
		at := Duration((time.Duration(i) * lasts / notifications).Round(time.Millisecond))
		w.Notifications[i] = draw(i, at)
	}
	w.nameRequestsAfterBookings()
}

// nameRequestsAfterBookings gives every third request the id of a booking as its key, and another third the key of that
// booking's ticket. The customer is the next to book. Neither may take the place of the other, or meet its cancellation.
func (w *Workload) nameRequestsAfterBookings() {
	next := 0
	for i := range w.Notifications {
		n := &w.Notifications[i]
		for next < len(w.Customers) && w.Customers[next].At < n.At {
			next++
		}
		if next == len(w.Customers) {
			return
		}
		id := w.Customers[next].ID
		n.Key = []string{n.Key, id, "ticket:" + id}[i%3]
		next++
	}
}

// drawNotification takes the kinds in turn, so that each schedule has all of them.
func drawNotification(r *rand.Rand, i int, at, delay Duration) Notification {
	n := Notification{Key: fmt.Sprintf("order-%d.%08x", i+1, r.Uint32()), At: at, Kafka: r.IntN(2) == 0, SMS: r.IntN(3) == 0, Urgent: i%3 == 0}
	if n.To = fmt.Sprintf("user%04d@customers.test", i+1); n.SMS {
		n.To = responses.PhoneNumber(2, i)
	} else if r.IntN(4) == 0 {
		n.Attachment = 1 + r.IntN(40<<10)
	}
	soon := DrawEarly(r, time.Second)
	cancel := []Step{{After: DrawEarly(r, 2*time.Second), Do: Cancel}, {After: soon, Do: Confirm}, {Do: Ask}}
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
		n.Expires = Duration(time.Second) + DrawEarly(r, 3*time.Second)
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
func (w Workload) HasOwnMessages() bool {
	return Plan{DuringFaults: w.Customers, Notifications: w.Notifications}.wantsOwnMessages()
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

func (w Workload) ownMessagesProblem(monolith bool) error {
	for _, b := range w.Customers {
		if monolith && b.Phone != "" {
			return fmt.Errorf("customer %s has a phone, and a schedule of monolithd has no SMS", b.ID)
		}
		if b.NoEmail && b.Phone == "" {
			return fmt.Errorf("customer %s has no_email, and so needs a phone", b.ID)
		}
	}
	keys := map[string]bool{}
	for i, n := range w.Notifications {
		if err := cmp.Or(n.targetProblem(monolith), n.problem()); err != nil {
			return fmt.Errorf("notification %d: %w", i+1, err)
		}
		if keys[n.Key] {
			return fmt.Errorf("notification %d: an earlier one has the key %q too; a repeat is a step", i+1, n.Key)
		}
		keys[n.Key] = true
	}
	return nil
}

// withOwnMessages gives a setup the system for what the schedule has beside tickets.
func (s Schedule) withOwnMessages(setup *Setup) {
	system := &setup.System
	system.SMS = s.sendsSMS()
	system.OwnTemplates = s.needsOwnTemplates()
	if !system.OwnTemplates {
		return
	}
	if !s.Monolith && slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return verify.MayHideKafka(scheduledKind(f.Name).Harm) }) {
		setup.relayWait = verify.RelayWait
	}
	if (s.Faults.has(FaultBacklog) || s.Faults.has("sms-fails")) && !s.NoSweeper && !s.DefaultSettings {
		system.SweepGrace = max(system.SweepGrace, time.Minute) // the sweeper cannot know how long a backlog or the pause after a 503 lasts
	}
	// As for tickets, which of them a fault may keep from their recipients is for the other checks.
	setup.Undelivered = func(Plan) int {
		return 3*len(s.Customers) + len(s.Notifications) + len(s.Faults)*(backlogEmails+urgentEmails)
	}
}

func (s Schedule) sendsSMS() bool {
	return s.Faults.NeedsSMS() || s.SMSEvery > 0 || slices.ContainsFunc(s.Customers, func(b Booking) bool { return b.Phone != "" }) ||
		slices.ContainsFunc(s.Notifications, func(n Notification) bool { return n.SMS })
}

func (s Schedule) needsOwnTemplates() bool {
	return s.HasOwnMessages() || s.Faults.has(FaultBacklog) || s.Faults.Needs(faults.NeedsDesk)
}

// hasExpiringNotification reports one that the system stores, and may find expired.
func (w Workload) hasExpiringNotification() bool {
	return slices.ContainsFunc(w.Notifications, func(n Notification) bool { return (n.Kafka && n.Late) || n.Expires > 0 })
}
