package verify

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// statedQuotaIsKept leaves the reserve for tickets to the marketing emails that had their permits already.
var statedQuotaIsKept = Check{
	Name: "stated-quota-is-kept",
	Statement: "No marketing email is begun when the provider has accepted PROVIDER_DAILY_QUOTA emails within the last day. " +
		"Marketing that waits for the quota goes on within 3 s once half of it is free again.",
	IfEmpty:   EmptyPasses,
	namedOnly: true,
	Run: func(e *Evidence, r *Report) {
		limit, err := strconv.Atoi(e.config.variable("PROVIDER_DAILY_QUOTA"))
		if err != nil {
			return
		}
		quota := dailyQuota{limit: limit, day: e.config.constant("budget.day", 24*time.Hour)}
		var marketing []int64
		for i := range e.Attempts {
			a := &e.Attempts[i]
			if a.Stored && serverOf(a) == serverMail {
				quota.stored = append(quota.stored, a.From)
			}
			if strings.HasPrefix(a.Key, campaignName("")) {
				marketing = append(marketing, a.From)
			}
		}
		slices.Sort(quota.stored)
		slices.Sort(marketing)
		marketingWaits(e, r, quota)
		marketingResumes(e, r, quota, marketing)
	},
}

// resumesWithin is the second after which a sender reads the shared state again, and a margin.
const resumesWithin = 3 * time.Second

// dailyQuota is a stated quota, and the times of the emails that count towards it.
type dailyQuota struct {
	limit  int
	day    time.Duration
	stored []int64 // sorted
}

// usedAt counts the emails of the day before a time.
func (q dailyQuota) usedAt(t int64) int {
	first, _ := slices.BinarySearch(q.stored, t-int64(q.day))
	last, _ := slices.BinarySearch(q.stored, t)
	return last - first
}

// halfFreeSince returns the first time between from and to after which less than half of the quota is used for
// [resumesWithin], although more was used before.
func (q dailyQuota) halfFreeSince(from, to int64) (since int64, found bool) {
	const step = int64(50 * time.Millisecond)
	wasUsed := false
	for t := from; t < to; t += step {
		if 2*q.usedAt(t) >= q.limit {
			wasUsed = true
			since = t + step
		} else if wasUsed && t-since >= int64(resumesWithin) {
			return since, true
		}
	}
	return 0, false
}

func marketingWaits(e *Evidence, r *Report, quota dailyQuota) {
	for i := range e.Attempts {
		a := &e.Attempts[i]
		dayBegan := max(e.clock.start, a.From-int64(quota.day))
		// Without the database, each process goes on with what it has last read.
		if !strings.HasPrefix(a.Key, campaignName("")) || e.delays.workerAffected(dayBegan, a.From) {
			continue
		}
		r.Looked(1)
		if used := quota.usedAt(a.From); used >= quota.limit {
			r.Slowed(between(dayBegan, a.From), a.Key, "it was begun after %d emails within %s, and the quota is %d", used, quota.day, quota.limit)
			return
		}
	}
}

// marketingResumes looks at the gaps between the sorted times of marketing's attempts, while the email waits that
// stays pending for longest.
func marketingResumes(e *Evidence, r *Report, quota dailyQuota, attempts []int64) {
	waiting, until := longestPendingMarketing(e.Mails.All)
	if waiting == nil {
		return
	}
	from := waiting.Transitions[0].At
	for _, to := range append(attempts, until) {
		since, found := quota.halfFreeSince(from, min(to, until))
		due := since + int64(resumesWithin)
		if found && !e.delays.brokenBetween(waiting, since, due, serverDatabase, serverBroker, serverMail) {
			r.Missed(since, due, waiting.Key, "marketing did not go on within %s, although half of the quota of %d was free again", resumesWithin, quota.limit)
			return
		}
		from = max(from, to)
	}
}

// longestPendingMarketing returns the marketing email that is the last to leave PENDING, and when it does.
func longestPendingMarketing(mails []*Mail) (last *Mail, until int64) {
	for _, m := range mails {
		if m.Campaign == "" || len(m.Transitions) == 0 || !m.SendAfter.IsZero() {
			continue
		}
		left := m.runEnd
		if i := slices.IndexFunc(m.Transitions, func(tr Transition) bool { return tr.To != stPending }); i >= 0 {
			left = m.Transitions[i].At
		}
		if left > until {
			last = m
			until = left
		}
	}
	return last, until
}
