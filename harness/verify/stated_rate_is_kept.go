package verify

import (
	"slices"
	"strconv"
	"time"
)

// ticketsAhead is how many tickets may go ahead of a rate.
const ticketsAhead = 4

// statedRateIsKept is a leaky bucket. Its size allows for emails that got their permits in turn, and were delayed together.
var statedRateIsKept = Check{
	Name:      "stated-rate-is-kept",
	Statement: "All processes together are never further ahead of PROVIDER_RATE than by four emails and those of a second.",
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		rate, err := strconv.ParseFloat(e.config.variable("PROVIDER_RATE"), 64)
		// Without the database, each process goes on with what it has last read.
		mayBeAlone := e.faults.ofServer(serverDatabase, overlaps(e.clock.start, e.clock.end)) != nil || e.delays.workerAffected(e.clock.start, e.clock.end)
		if err != nil || mayBeAlone {
			return
		}
		var began []int64
		for i := range e.Attempts {
			if a := &e.Attempts[i]; a.Stored && !a.Backup && !isSMS(a) {
				began = append(began, a.From)
			}
		}
		slices.Sort(began)
		r.Looked(len(began))
		ahead := 0.0
		emptyAt := e.clock.start
		for i := 1; i < len(began); i++ {
			ahead = max(0, ahead+1-rate*time.Duration(began[i]-began[i-1]).Seconds())
			if ahead == 0 {
				emptyAt = began[i]
			}
			if ahead > rate+ticketsAhead {
				r.Slowed(between(emptyAt, began[i]), "", "at %s the senders were %.0f emails ahead of the stated %g a second", e.clock.ms(began[i]), ahead, rate)
				return
			}
		}
	},
}
