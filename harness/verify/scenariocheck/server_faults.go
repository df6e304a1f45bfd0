package scenariocheck

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

// RecoveryBound is how long the system may take to be ready and deliver after a server is
// restored. A new AMQP channel was seen to wait 70 s for a silent leader.
const RecoveryBound = 90 * time.Second

var underLoadCheck = verify.Check{
	Name:      "faults-under-load",
	Statement: "Customers confirm bookings while each fault is in place.",
	Run:       checkUnderLoad,
}

func checkUnderLoad(e *verify.Evidence, r *verify.Report) {
	injected := injectedFaults(e.History)
	r.Looked(len(injected))
	for _, f := range injected {
		during := slices.ContainsFunc(e.Ops, func(op evidence.Op) bool {
			return op.Intended >= f.Start-int64(time.Second) && op.Intended <= f.End+int64(time.Second)
		})
		if !during {
			r.Find(verify.Invalid, "", "no booking was confirmed while %s was in place on %s", f.Name, f.Target)
		}
	}
}

var recoveryCheck = verify.Check{
	Name:      "recovers-without-restart",
	Statement: "After each fault the system delivers again, and nobody has restarted its processes.",
	Run:       checkRecovery,
}

// checkRecovery allows RecoveryBound for the first delivery after a fault, or the time until the
// next one.
func checkRecovery(e *verify.Evidence, r *verify.Report) {
	measureRecovery(e.History, r)
	injected := injectedFaults(e.History)
	r.Looked(len(injected))
	delivered := deliveries(e.History)
	for i, f := range injected {
		until := f.End + int64(RecoveryBound)
		if i+1 < len(injected) {
			until = injected[i+1].Start
		}
		if _, ok := firstIn(delivered, f.End, until); !ok {
			missedAfter(e.History, r, f, f.End, until, fmt.Sprintf("%s on %s ended at %s, and nothing was delivered in the %.1f s after it",
				f.Name, f.Target, sinceStart(e.History, f.End), time.Duration(until-f.End).Seconds()))
		} else if n := undeliveredSince(e.Mails, f.End); n > 0 { // what was delivered was already on its way
			r.Slowed(evidence.Span{From: f.End, To: e.End}, "", "%s on %s ended at %s, and none of the %d emails that were confirmed after it was delivered",
				f.Name, f.Target, sinceStart(e.History, f.End), n)
		}
	}
	starts := map[string]int{}
	for _, p := range e.Processes {
		if e.Final != nil && p.At > e.Final.At {
			continue // the run is over, and the system is being stopped
		}
		switch {
		case p.Event == "started" && !affectsProcess(e.Faults, p.Name):
			if starts[p.Name]++; starts[p.Name] > 1 {
				r.Breach("", "%s was started again at %s", p.Name, sinceStart(e.History, p.At))
			}
		case p.Event == "exited" && !affectsProcess(e.Faults, p.Name):
			r.Breach("", "%s ended by itself at %s: %s", p.Name, sinceStart(e.History, p.At), p.Detail)
		}
	}
}

// undeliveredSince counts the emails that were confirmed after a time, if none of them was delivered.
func undeliveredSince(mails *verify.MailIndex, from int64) (n int) {
	for _, m := range mails.All {
		if len(m.Ops) == 0 || m.Ops[0].Call <= from || !m.Confirmed() || m.MayBeCancelled() {
			continue
		}
		if m.Delivered() {
			return 0
		}
		n++
	}
	return n
}

// affectsProcess reports whether a fault acted on the process, also one that could not be
// removed in time: package verify makes such a run invalid.
func affectsProcess(all []evidence.Fault, name string) bool {
	return slices.ContainsFunc(all, func(f evidence.Fault) bool { return f.ActsOn(name) })
}

var readinessCheck = verify.Check{
	Name:      "readiness-follows-outage",
	Statement: "A process names a failing check in /readyz while it cannot do its work, and none when it can.",
	Run:       checkReadiness,
}

func checkReadiness(e *verify.Evidence, r *verify.Report) {
	last := map[string]evidence.Process{}
	looked := 0
	for _, p := range e.Processes {
		if p.Event == "ready" || p.Event == "unready" {
			last[p.Name] = p
			looked++
		}
	}
	r.Looked(looked)
	for process, p := range last {
		if p.Event == "unready" && !e.Ending.LeftBroken {
			r.Missed(p.At, e.End, "", "%s was not ready at the end: %s", process, p.Detail)
		}
	}
	for _, f := range injectedFaults(e.History) {
		if k, _ := faults.Find(faults.BuiltIn, f.Name); !k.Unready {
			continue
		}
		seen := slices.ContainsFunc(e.Processes, func(p evidence.Process) bool {
			return p.Event == "unready" && p.At >= f.Start && p.At <= f.End+int64(time.Second)
		})
		if !seen {
			r.Missed(f.Start, f.End+int64(time.Second), "", "every process reported that it was ready during %s on %s", f.Name, f.Target)
		}
	}
}

// measureRecovery measures the longest gap without a delivery around each fault, and what was
// published or delivered again.
func measureRecovery(h *evidence.History, r *verify.Report) {
	injected := injectedFaults(h)
	delivered := deliveries(h)
	for i, f := range injected {
		until := h.End
		if i+1 < len(injected) {
			until = injected[i+1].Start
		}
		r.Measure("longest gap without a delivery, "+f.Name, longestGap(delivered, f.Start, until).Seconds(), "s",
			fmt.Sprintf("the fault lasted %.1f s", time.Duration(f.End-f.Start).Seconds()))
		if at, ok := firstIn(delivered, f.End, until); ok {
			r.Measure("first delivery after "+f.Name, time.Duration(at-f.End).Seconds(), "s", "from the end of the fault")
		}
	}
	var again, recovered float64
	if h.Final == nil {
		return
	}
	for counter, n := range h.Final.Counters {
		if strings.Contains(counter, "deliveries_total") && strings.Contains(counter, `redelivered="true"`) {
			again += n
		}
		if strings.Contains(counter, "rescue") && n > 0 {
			recovered += n
			r.Measure("recovered: "+counter, n, "", "")
		}
	}
	r.Measure("events in the topic more than once", float64(topicRepeats(h)), "", "published again since an answer did not come")
	r.Measure("redeliveries", again, "", "marked as such by the broker")
	r.Measure("recovered by the sweeper", recovered, "", "")
}

// topicRepeats counts the records of the topic that repeat an event.
func topicRepeats(h *evidence.History) (n int) {
	seen := map[string]bool{}
	for _, r := range h.Final.Topic {
		if seen[r.EventID] {
			n++
		}
		seen[r.EventID] = true
	}
	return n
}

// injectedFaults are the faults that took effect, in the order in which they did.
func injectedFaults(h *evidence.History) []evidence.Fault {
	var injected []evidence.Fault
	for _, f := range h.Faults {
		// Two faults of broker-outage are in place during the whole run.
		if f.Outcome == evidence.Installed && f.Witness != "" && f.Name != faults.ThrottleName && f.Name != faults.CampaignsName {
			injected = append(injected, f)
		}
	}
	slices.SortFunc(injected, func(a, b evidence.Fault) int { return int(min(1, max(-1, a.Start-b.Start))) })
	return injected
}

// deliveries are the times at which copies were kept, in order.
func deliveries(h *evidence.History) []int64 {
	var at []int64
	for _, a := range h.Attempts {
		if a.Stored {
			at = append(at, a.DotAt)
		}
	}
	slices.Sort(at)
	return at
}

func firstIn(times []int64, from, to int64) (int64, bool) {
	i, _ := slices.BinarySearch(times, from)
	if i < len(times) && times[i] <= to {
		return times[i], true
	}
	return 0, false
}

// longestGap returns the longest time between two deliveries, cut to [from, until].
func longestGap(delivered []int64, from, until int64) time.Duration {
	var longest int64
	for i := 1; i < len(delivered); i++ {
		longest = max(longest, min(delivered[i], until)-max(delivered[i-1], from))
	}
	return time.Duration(longest)
}

func sinceStart(h *evidence.History, t int64) string {
	return fmt.Sprintf("%.1f s", time.Duration(t-h.Start).Seconds())
}
