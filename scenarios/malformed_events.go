package scenarios

import (
	"context"
	"fmt"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// malformedEvents is TRAP-2-5 and TRAP-2-6: on both topics and in every queue is something that no
// service writes. Each event is parked with an alert, each message becomes a dead letter, and what is
// behind them continues (A2-12). An event of the known version with unknown members is read (A2-09).
func malformedEvents() runner.Scenario {
	return runner.Scenario{
		Name:       "malformed-events",
		Title:      "events and messages that cannot be decoded or stored arrive among the others",
		Proves:     []string{"A2-12", "TRAP-2-5", "TRAP-2-6"},
		Variants:   []runner.Variant{runner.AtLeastOnce()},
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(runner.EveryEmail(), "parked-and-alerted"),
		System:     runner.FastSystem(),
		Load:       runner.Load{Baseline: 20, Bookings: 320, PerSecond: 45},
		FaultNames: []string{"malformed-events"},
		Faults: func(env *runner.Env) []faults.Fault {
			topics := env.Parts.Topics
			r := env.Rand("malformed")
			events := runner.MalformedRecords(r, runner.BookingEvent())
			mailEvents := runner.MalformedRecords(r, runner.MailEvent())
			messages := runner.MalformedMessages(r)
			return []faults.Fault{faults.NewInputs("malformed-events", 50*time.Millisecond, 4*malformedCount, func(ctx context.Context, n int) (string, error) {
				switch i := n / 4; n % 4 {
				case 0:
					return "mail events", topics.ProduceRecord(ctx, topics.Mail, mailEvents[i%len(mailEvents)], mailEvents[i%len(mailEvents)])
				case 1:
					return "messages", env.Parts.Queues.PublishMalformed(ctx, messages[i%len(messages)])
				default: // every second input, so that good events stand between them
					return "events", topics.ProduceRecord(ctx, topics.Events, fmt.Sprint(n), events[(2*i+n%4)%len(events)])
				}
			})}
		},
		Expect: 20 * time.Second,
	}
}

// malformedCount is how many mail events and messages are malformed, and half the number of the events.
const malformedCount = 30

var malformedEventsCheck = verify.Check{
	Name:      "parked-and-alerted",
	Statement: "Each malformed event has one alert, which names its place in the topic. Each malformed message is a dead letter.",
	Run:       checkMalformedEvents,
}

func checkMalformedEvents(e *verify.Evidence, r *verify.Report) {
	events, messages := 2*malformedCount, malformedCount
	r.Looked(events + messages)
	seen := map[string]int{}
	for _, a := range e.Final.Alerts {
		if a.Kind == "event-parked" {
			seen[a.Key]++
		}
	}
	if len(seen) != events {
		wrongCount(e, r, "malformed-events", len(seen), events, fmt.Sprintf("%d of %d malformed events have an alert", len(seen), events))
	}
	for place, n := range seen {
		if n > 1 {
			r.Slowed(e.Lifetime(""), "", "the record at %s was alerted %d times", place, n)
		}
	}
	if deadLetters := len(e.Final.DLQ); deadLetters != messages {
		wrongCount(e, r, "malformed-events", deadLetters, messages, fmt.Sprintf("%d malformed messages left %d dead letters", messages, deadLetters))
	}
}
