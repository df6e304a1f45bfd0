package scenariocheck

import (
	"fmt"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// MalformedCount is how many mail events and messages are malformed, and half the number of the events.
const MalformedCount = 30

var malformedEventsCheck = verify.Check{
	Name:      "parked-and-alerted",
	Statement: "Each malformed event has one alert, which names its place in the topic. Each malformed message is a dead letter.",
	Run:       checkMalformedEvents,
}

func checkMalformedEvents(e *verify.Evidence, r *verify.Report) {
	events, messages := 2*MalformedCount, MalformedCount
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
			r.Slowed(e.Mails.Lifetime(""), "", "the record at %s was alerted %d times", place, n)
		}
	}
	if deadLetters := len(e.Final.DLQ); deadLetters != messages {
		step := "malformed-messages"
		if !slices.ContainsFunc(e.Faults, func(f evidence.Fault) bool { return f.Name == step }) {
			step = "malformed-events" // in a saved run, that fault makes the messages too
		}
		wrongCount(e, r, step, deadLetters, messages, fmt.Sprintf("%d malformed messages left %d dead letters", messages, deadLetters))
	}
}
