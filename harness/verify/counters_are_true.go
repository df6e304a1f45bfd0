package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// countersAreTrue holds for counters that the system has; alerts are made from them.
var countersAreTrue = Check{
	Name:      "counters-are-true",
	Statement: "The system's own counters agree with the evidence: emails accepted by the mail server, claims won, and alerts of each kind. They never count more. They may count less after a fault of a process or the database, or while emails are pending.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		if e.Final.Counters == nil {
			r.skip("no counters were recorded")
			return
		}
		becameSent, claims, attempts, replies := 0, 0, 0, 0
		alerts := map[string]int{}
		for _, m := range e.Mails.All {
			for i := range m.Transitions {
				if m.Transitions[i].claim {
					claims++
				}
				if m.Transitions[i].From == stSending && m.Transitions[i].To == stSent && !sentByCallback(m) {
					becameSent++
				}
			}
			attempts += len(m.Attempts)
			for _, a := range m.Attempts {
				if accepted(a) {
					replies++
				}
			}
			for _, a := range m.Alerts {
				alerts[a.Kind]++
			}
		}
		// A reply may be written to a client that has just given up.
		checkCounter(e, r, "sends_total", `outcome="accepted"`, min(becameSent, replies), replies)
		// A claim whose answer came too late is given back: no worker has learned that it was won.
		checkCounter(e, r, "claims_total", `answer="won"`, min(claims, attempts), claims)
		if len(e.Final.Pending) > 0 {
			return // alerts may have been raised between the two readings
		}
		raised := alertsInLog(e.Changes)
		for _, kind := range slices.Sorted(maps.Keys(alerts)) {
			checkCounter(e, r, "alerts_total", fmt.Sprintf("kind=%q", kind), alerts[kind], max(alerts[kind], raised[kind]))
		}
	},
}

// sentByCallback reports an SMS whose worker may not have seen it accepted. Twilio's status callback
// makes it SENT all the same.
func sentByCallback(m *Mail) bool {
	if len(m.Attempts) == 0 {
		return false
	}
	last := m.Attempts[len(m.Attempts)-1]
	return last.Transport == evidence.TransportSMS && (last.Fault != "" || !accepted(last))
}

// alertsInLog counts the alerts of each kind. The log also has those that were raised after the table was read, and before the counters.
func alertsInLog(changes []evidence.Change) map[string]int {
	raised := map[string]int{}
	for i := range changes {
		if c := &changes[i]; c.Table == "public.alerts" && c.Op == "INSERT" {
			raised[c.New["kind"]]++
		}
	}
	return raised
}

// checkCounter checks that the sum of all series with the label lies in [least, most].
func checkCounter(e *Evidence, r *Report, counter, label string, least, most int) {
	sum, has := 0.0, false
	for name, n := range e.Final.Counters {
		if strings.Contains(name, counter+"{") && strings.Contains(name, label) {
			sum, has = sum+n, true
		}
	}
	if !has {
		return
	}
	r.Looked(1)
	if e.delays.workerAffected(e.clock.start, e.Final.At) || len(e.Final.Pending) > 0 || e.Ending.busy() {
		least = 0 // what a process counts last dies with it; the log goes on after the counters are read
	}
	const text = "%s{%s} counts %.0f; the evidence holds %d to %d"
	switch {
	case int(sum) > most:
		r.Breach("", text, counter, label, sum, least, most)
	case int(sum) < least: // a statement may commit after its timeout
		r.Slowed(e.Mails.Lifetime(""), "", text, counter, label, sum, least, most)
	}
}
