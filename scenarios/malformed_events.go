package scenarios

import (
	"context"
	"fmt"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// malformedEvents is TRAP-2-5 and TRAP-2-6: on both topics and in every queue is something that no
// service writes. Each event is parked with an alert, each message becomes a dead letter, and what is
// behind them continues (A2-12). An event of the known version with unknown members is read (A2-09).
func malformedEvents() runner.Scenario {
	return runner.Scenario{
		Name:     "malformed-events",
		Title:    "events and messages that cannot be decoded or stored arrive among the others",
		Proves:   []string{"A2-12", "TRAP-2-5", "TRAP-2-6"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Setup:    malformedEventsSetup,
		Expect:   20 * time.Second,
	}
}

func malformedEventsSetup(runner.Variant, uint64) runner.Setup {
	return runner.Setup{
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
			return []faults.Fault{faults.NewInputs("malformed-events", 50*time.Millisecond, 4*scenariocheck.MalformedCount, func(ctx context.Context, n int) (string, error) {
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
	}
}
