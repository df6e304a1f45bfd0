package scenarios

import (
	"fmt"
	"strings"
)

const eventsAreAlerted = "events-are-alerted"

func checkEventsAreAlerted(c *checking) {
	alerts := map[string]int{}
	for _, a := range c.Final.Alerts {
		alerts[a.Kind] += btoi(!strings.HasPrefix(a.Key, "campaign:") && !strings.HasPrefix(a.Key, "request:"))
	}
	for _, f := range c.Faults {
		if kind := map[string]string{"malformed-events": "event-parked", "old-events": "mail-expired"}[f.Name]; kind != "" {
			if c.looked(f.Count); alerts[kind] < f.Count {
				c.behind("", fmt.Sprintf("%s: %d events, and %d alerts of kind %s", f.Name, f.Count, alerts[kind], kind))
			}
		}
	}
}
