package verify

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// statedQuotaIsKept leaves the reserve for tickets to the marketing emails that had their permits already.
var statedQuotaIsKept = Check{
	Name:      "stated-quota-is-kept",
	Statement: "No marketing email is begun when the provider has accepted PROVIDER_DAILY_QUOTA emails within the last day.",
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		quota, err := strconv.Atoi(e.config.variable("PROVIDER_DAILY_QUOTA"))
		if err != nil {
			return
		}
		day := e.config.constant("budget.day", 24*time.Hour)
		var stored []int64
		for i := range e.Attempts {
			if a := &e.Attempts[i]; a.Stored && serverOf(a) == serverMail {
				stored = append(stored, a.From)
			}
		}
		slices.Sort(stored)
		for i := range e.Attempts {
			a := &e.Attempts[i]
			dayBegan := max(e.clock.start, a.From-int64(day))
			// Without the database, each process goes on with what it has last read.
			if !strings.HasPrefix(a.Key, campaignName("")) || e.delays.workerAffected(dayBegan, a.From) {
				continue
			}
			r.Looked(1)
			first, _ := slices.BinarySearch(stored, dayBegan)
			last, _ := slices.BinarySearch(stored, a.From)
			if last-first >= quota {
				r.Slowed(between(dayBegan, a.From), a.Key, "it was begun after %d emails within %s, and the quota is %d", last-first, day, quota)
				return
			}
		}
	},
}
