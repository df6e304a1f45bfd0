package search

import (
	"math/rand/v2"
	"time"

	"mailproof/harness/runner"
)

// drawReminders gives a reminder to the early customers who plan nothing else. It falls due up to 15 s later, and
// before the last customer. Three of four cancel before that, so some cancellations meet each outage.
func drawReminders(r *rand.Rand, customers []runner.Booking) {
	const soonest, latest = 6 * time.Second, 15 * time.Second
	end := customers[len(customers)-1].At.D()
	for i := range customers {
		b := &customers[i]
		left := end - b.At.D()
		if len(b.Then) > 0 || b.Reminder > 0 || left < soonest {
			continue
		}
		b.Reminder = between(r, soonest, min(left, latest))
		if r.IntN(4) == 0 {
			continue
		}
		b.Then = []runner.Step{{After: between(r, 0, b.Reminder.D()), Do: runner.Cancel}}
		if r.IntN(2) == 0 { // the number of steps decides whether a reminder is requested over HTTP or Kafka
			b.Then = append(b.Then, runner.Step{Do: runner.Ask})
		}
	}
}
