package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

var sweeperExplained = rule{
	name:      "sweeper-explained",
	statement: "The sweeper recovers an email only after a fault that can have taken its own message or worker: one that met its claim, came before its message was confirmed, or changed the queues. A clean stop takes no worker. An email may also have waited for an unavailable server, for a paused process, or for a whole grace in which no process sent.",
	rare:      true,
	check: func(e *Evidence, r *report) {
		if e.Final.Counters == nil {
			r.skip("no counters were recorded")
			return
		}
		recovered := 0
		e.mails(func(m *Mail) {
			for i := range m.Transitions {
				if e.recovers(&m.Transitions[i]) {
					recovered++
					r.looked(1)
					e.checkRecovery(m, i, r)
				}
			}
		})
		checkRecoveryCounters(e, recovered, r)
	},
}

// recovers reports a change by which the sweeper takes care of a row.
func (e *Evidence) recovers(tr *Transition) bool {
	before, _ := number(tr.Before, e.Columns.Mails.Recoveries)
	after, known := number(tr.New, e.Columns.Mails.Recoveries)
	return known && after > before
}

// pausedAfterOutage is how long emails may wait after the mail server was down. Workers pause for up
// to 5 s before they try it again, and once more if that attempt fails.
const pausedAfterOutage = int64(20 * time.Second)

// checkRecovery looks for the cause of the recovery at index i.
func (e *Evidence) checkRecovery(m *Mail, i int, r *report) {
	tr := &m.Transitions[i]
	since, explained := e.explainRecovery(m, i)
	if !explained {
		r.missed(e, since, tr.At, m.Key, "the sweeper recovered it at %s, %s after its last step (%s), and no fault can have taken its message or its worker since",
			e.ms(tr.At), time.Duration(tr.At-since).Round(time.Millisecond), tr.From)
	}
}

// explainRecovery returns the time of the email's last step, and whether a fault since then explains the recovery.
func (e *Evidence) explainRecovery(m *Mail, i int) (since int64, explained bool) {
	if e.sweepGrace == 0 {
		return e.anyFaultExplains(m, i)
	}
	n, isFirst := e.neglectBefore(m, i)
	return n.from, !isFirst || e.explains(n)
}

// messageLost names a fault in [from, to] that can lose an email's message or worker. It may
// affect a sending process, the database or the broker.
func (e *Evidence) messageLost(m *Mail, from, to int64) string {
	for _, name := range e.senders {
		if e.lives[name].interrupted(from, to) {
			return name
		}
	}
	if f := e.excusing(evidence.LostMessage, overlaps(from, to)); f != nil {
		return f.Name
	}
	if f := e.cutShortDuring(from, to); f != nil {
		return f.Name
	}
	if e.namedByFault(m) {
		return "a fault that names it"
	}
	return ""
}

// checkRecoveryCounters compares the system's count of recoveries with the log. A higher count
// needs a fault that can lose messages.
func checkRecoveryCounters(e *Evidence, recovered int, r *report) {
	total, names := 0.0, []string{}
	for _, name := range slices.Sorted(maps.Keys(e.Final.Counters)) {
		if strings.Contains(name, "rescue") {
			r.looked(1)
			if n := e.Final.Counters[name]; n > 0 {
				total += n
				names = append(names, fmt.Sprintf("%s counts %.0f", name, n))
			}
		}
	}
	if int(total) > recovered && !e.mayLoseAlert() {
		// A lease also runs out on a machine that is too busy.
		r.missed(e, e.Start, e.End, "", "%s, and no fault affected a process, the database or the broker", strings.Join(names, ", "))
	}
}

// mayLoseAlert reports a fault that can come between a row's last change and its dead letter or alert. The sweeper
// counts those recoveries without a change of the row. A clean stop is no such fault.
func (e *Evidence) mayLoseAlert() bool {
	if e.sweepGrace == 0 {
		return e.messageLost(&Mail{}, e.Start, e.End) != ""
	}
	crashed := func(name string) bool { return e.lives[name].withoutCleanExits().interrupted(e.Start, e.End) }
	return slices.ContainsFunc(e.senders, crashed) || e.cutShortDuring(e.Start, e.End) != nil ||
		e.excusing(evidence.LostMessage, overlaps(e.Start, e.End)) != nil
}
