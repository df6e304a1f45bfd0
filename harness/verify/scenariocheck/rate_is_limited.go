package scenariocheck

import (
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const (
	RateIsLimited = "rate-is-limited"
	// SlowMarketing is how many emails a second each mail service may send without a full flood. So a small
	// campaign lasts as long as the faults.
	SlowMarketing = 10
	// SlowWorkers send them. The rate limit saves up one email for each.
	SlowWorkers = 8
)

var rateIsLimitedCheck = verify.Check{
	Name:      RateIsLimited,
	Statement: "No notifyd sends marketing faster than its rate limit allows, in any stretch of time (M6-17).",
	Run:       checkRateIsLimited,
}

// checkRateIsLimited allows one full bucket more whenever a process starts.
func checkRateIsLimited(e *verify.Evidence, r *verify.Report) {
	began := map[string][]int64{} // by process
	for _, a := range e.Attempts {
		if r.Looked(1); a.Stored && strings.HasPrefix(a.Key, "campaign:") {
			process, _, _ := strings.Cut(a.Client, ".")
			began[process] = append(began[process], a.From)
		}
	}
	for process, times := range began {
		most := 3.0 * SlowWorkers // in the bucket, about to be sent, and sent slowly
		for _, p := range e.Processes {
			most += SlowWorkers * float64(btoi(p.Name == process && p.Event == "started"))
		}
		slices.Sort(times)
		ahead := 1.0
		for i := 1; i < len(times) && ahead <= most; i++ {
			ahead = 1 + max(0, ahead-SlowMarketing*evidence.Seconds(times[i]-times[i-1]))
		}
		if ahead > most {
			r.Breach("", "%s was more than %.0f marketing emails ahead of its limit of %d a second", process, most, SlowMarketing)
		}
	}
}
