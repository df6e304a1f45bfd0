package search

import (
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

const (
	// urgentBurst keeps the only urgent worker of a busy primary occupied for twice as long as an urgent email may wait.
	urgentBurst = 14
	// requestsTogether come at once, half of them urgent. A lane that yields its connection waits 2 s, so a steady stream
	// of urgent emails would keep the tickets waiting by design.
	requestsTogether = 6
)

// drawForLimits adds what the faults that fill a capacity need beside customers.
func drawForLimits(r *rand.Rand, s *runner.Schedule) {
	request := func(at runner.Duration, urgent bool) {
		if s.Monolith {
			return
		}
		key := fmt.Sprint("plain-", len(s.Notifications)+1)
		s.Notifications = append(s.Notifications, runner.Notification{Key: key, To: key + "@customers.test", At: at, Urgent: urgent, Kafka: r.IntN(2) == 0})
	}
	for _, f := range s.Faults {
		switch f.Name {
		case faults.ConnectionsScarce:
			s.OverLimit = runner.OverLimitWays()[r.IntN(len(runner.OverLimitWays()))]
			for _, after := range []time.Duration{2 * time.Second, 8 * time.Second} {
				for i := range requestsTogether {
					request(f.After+runner.Duration(after), i%2 == 0)
				}
			}
		case faults.PrimaryBusy:
			for range urgentBurst {
				request(f.After+between(r, 200*time.Millisecond, time.Second), true)
			}
		case faults.QuotaReached:
			s.Marketing = 0
		case faults.QuotaRenews:
			s.Marketing = smallFlood
		case faults.InstanceRefused, faults.InstanceDenied, faults.InstanceCutOff:
			s.OneSender = false
		}
	}
}
