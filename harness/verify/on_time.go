package verify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/internal/percentile"
)

const (
	// farTooLate is a wait that leastFarTooLate tickets must not have. They may be too few for the 95 %.
	farTooLate      = 3 * ticketBound
	leastFarTooLate = 3
	// promptRetry is how soon after its due time one retry in ten must be claimed. The others may
	// wait for busy workers.
	promptRetry = 2 * time.Second
	// leastWaits is the smallest sample for a quantile.
	leastWaits = 20
)

var onTime = Check{
	Name:      "on-time",
	Statement: "Of the tickets that no fault delays, 95 % are claimed within 5 s. So are 95 % of the other messages, from their send_after on, and after what a scheduled one waits for: the backlog of events, and the relay after an outage of Kafka or a pause. Of the tickets that no fault of the whole run can delay, at most two take over 15 s. If the faults say which emails they delay, the limit applies to the delivery. Retries are claimed when they are due. A restart counts as a fault until the process logs that it is ready, for at most 20 s.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		var tickets, others, stragglers []wait
		retries := map[string][]wait{} // number of the attempt → its waits
		for _, m := range e.Mails.All {
			if m.Campaign != "" {
				continue
			}
			r.Looked(1)
			if w, ok := e.delays.ticketTime(m); ok && m.terms == (evidence.Terms{}) {
				tickets = append(tickets, w)
				if w.lasted > farTooLate && !e.delays.brokenBetween(m, e.clock.start, e.clock.end, serverDatabase, serverBroker, serverTopic, serverMail) {
					stragglers = append(stragglers, w)
				}
			} else if ok {
				others = append(others, w)
			}
			for i := range m.Transitions {
				addRetry(e, retries, m, i)
			}
		}
		checkWaits(e, "tickets", tickets, r)
		if len(stragglers) >= leastFarTooLate && !e.config.isBeforeFormat3() {
			w := stragglers[0]
			r.Missed(w.until-w.lasted.Nanoseconds(), w.until, w.key, "%d tickets took longer than %s, and no fault of the whole run can delay them%s",
				len(stragglers), farTooLate, slowestHop(e.Mails, e.events, stragglers, farTooLate))
		}
		checkWaits(e, "SMS, reminders and messages of other services", others, r)
		for _, n := range slices.Sorted(maps.Keys(retries)) {
			if w, ok := reachedBy(retries[n], 0.9); ok && w.lasted > sharedLimit(e.config, e.machine, promptRetry, w) {
				r.Missed(w.until-w.lasted.Nanoseconds(), w.until, w.key, "nine in ten of the %d emails that were due for attempt %s were claimed %s late or later; they spent that time in the queue",
					len(retries[n]), n, w.lasted.Round(time.Millisecond))
			}
		}
	},
}

func checkWaits(e *Evidence, what string, waits []wait, r *Report) {
	if w, ok := reachedBy(waits, 0.05); ok && w.lasted > sharedLimit(e.config, e.machine, ticketBound, w) {
		r.Missed(w.until-w.lasted.Nanoseconds(), w.until, w.key, "one in twenty of the %d %s that no fault delays took %s or longer%s",
			len(waits), what, w.lasted.Round(time.Millisecond), slowestHop(e.Mails, e.events, waits, ticketBound))
	}
}

// reachedBy returns the longest wait that a share of all reaches; ok is false for too few.
func reachedBy(waits []wait, share float64) (w wait, ok bool) {
	if len(waits) < leastWaits {
		return wait{}, false
	}
	slices.SortFunc(waits, func(a, b wait) int { return cmp.Compare(a.lasted, b.lasted) })
	return percentile.FromTop(waits, share), true
}

func addRetry(e *Evidence, retries map[string][]wait, m *Mail, i int) {
	tr, c := &m.Transitions[i], e.Columns.Mails
	if !tr.claim || tr.From != stFailed {
		return
	}
	due, err := parsePGTime(tr.Before[c.NextAttemptAt])
	if err != nil {
		return
	}
	w := wait{m.Key, tr.CommitAt.Sub(due), tr.At}
	since := tr.At - w.lasted.Nanoseconds()
	if !e.faults.afterOutage(m, since, tr.At) && !e.delays.workerAffected(since, tr.At) && e.faults.ofServer(serverBroker, overlaps(since, tr.At)) == nil &&
		e.faults.excusing(evidence.BusyMachine, overlaps(since, tr.At)) == nil && !e.processes.restartingBetween(since, tr.At) {
		n := tr.New[c.Attempts]
		retries[n] = append(retries[n], w)
	}
}
