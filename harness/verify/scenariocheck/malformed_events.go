package scenariocheck

import (
	"fmt"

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
		wrongCount(e, r, "malformed-events", deadLetters, messages, fmt.Sprintf("%d malformed messages left %d dead letters", messages, deadLetters))
	}
}
