package scenariocheck

import (
	"strings"

	"mailproof/harness/verify"
)

const eventsAreAlerted = "events-are-alerted"

var eventsAreAlertedCheck = verify.Check{
	Name:      eventsAreAlerted,
	Statement: "Each event that is malformed or too old has an alert.",
	Run:       checkEventsAreAlerted,
}

func checkEventsAreAlerted(e *verify.Evidence, r *verify.Report) {
	alerts := map[string]int{}
	for _, a := range e.Final.Alerts {
		alerts[a.Kind] += btoi(!strings.HasPrefix(a.Key, "campaign:") && !strings.HasPrefix(a.Key, "request:"))
	}
	for _, f := range e.Faults {
		if kind := map[string]string{"malformed-events": "event-parked", "old-events": "mail-expired"}[f.Name]; kind != "" {
			if r.Looked(f.Count); alerts[kind] < f.Count {
				r.Behind("", "%s: %d events, and %d alerts of kind %s", f.Name, f.Count, alerts[kind], kind)
			}
		}
	}
}
