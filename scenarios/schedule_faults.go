package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/internal/spelling"
)

// Needs is a set of things without which a fault of a schedule cannot work.
//
// Deprecated: use [faults.Needs].
type Needs = faults.Needs

// Deprecated: use those of package faults.
const (
	NeedsPipeline = faults.NeedsPipeline
	NeedsSMTP     = faults.NeedsSMTP
	NeedsHTTP     = faults.NeedsHTTP
	NeedsAttempt  = faults.NeedsAttempt
	NeedsServers  = faults.NeedsServers
	NeedsDead     = faults.NeedsDead
	NeedsDuration = faults.NeedsDuration
	NeedsShare    = faults.NeedsShare
)

// FaultNeeds reports whether a fault of [ScheduledFaults] needs one of these.
func FaultNeeds(name string, one faults.Needs) bool { return scheduledKind(name).Needs&one != 0 }

// ScheduledFaults returns the names of the faults that a [Schedule] can have, sorted.
func ScheduledFaults(monolith bool) (names []string) {
	for _, k := range faults.Kinds(faults.InSchedules) {
		if !monolith || k.Needs&faults.NeedsPipeline == 0 {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return names
}

// faultProblem says why the schedule cannot have this fault.
func (s Schedule) faultProblem(f Scheduled) error {
	name := f.Name
	canAim := slices.Contains(ticketFaults(), name)
	all := ScheduledFaults(s.Monolith)
	switch k := scheduledKind(name); {
	case name == "lose-250":
		return fmt.Errorf("the fault %s belongs to the scenarios; a schedule calls it %q", name, faultReplyLost)
	case k.Name == "":
		return fmt.Errorf("no fault is called %q in a schedule%s (docs/reference/faults.md has all)", name, spelling.Suggest(name, slices.Values(all)))
	case f.AtTicket && !canAim:
		return fmt.Errorf("the fault %s takes no at_ticket; %s do", name, strings.Join(ticketFaults(), ", "))
	case f.AtTicket:
		return nil
	case canAim && !s.Allows(name):
		return fmt.Errorf(`under the variant %s, the fault %s needs "at_ticket": true`, s.Variant, name)
	case !slices.Contains(all, name):
		return fmt.Errorf("the fault %s needs the pipeline, and this schedule runs on monolithd", name)
	case !s.Allows(name):
		return fmt.Errorf("the mail server of variant %s does not have the fault %s", s.Variant, name)
	case s.NoSweeper && k.Needs&faults.NeedsDesk != 0:
		return fmt.Errorf("the fault %s cannot run with no_sweeper: a command that is interrupted leaves its email to the sweeper", name)
	}
	return nil
}

// scheduledKind is zero for a name that no schedule can have.
func scheduledKind(name string) faults.Kind {
	k, _ := faults.Find(faults.InSchedules, name)
	return k
}

// Faults for which a schedule configures the system.
const (
	faultDomain  = "one-domain-stalls"
	faultExpires = "campaign-expires"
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
				c.find(c.failUnlessBehind(true), "", fmt.Sprintf("%s: %d events, and %d alerts of kind %s", f.Name, f.Count, alerts[kind], kind))
			}
		}
	}
}

const (
	rateIsLimited = "rate-is-limited"
	// Without a full flood, each mail service may send slowMarketing emails a second. So a small
	// campaign lasts as long as the faults.
	slowMarketing = 10
	// slowWorkers send them. The rate limit saves up one email for each.
	slowWorkers = 8
)

// checkRateIsLimited allows one full bucket more whenever a process starts.
func checkRateIsLimited(c *checking) {
	began := map[string][]int64{} // by process
	for _, a := range c.Attempts {
		if c.looked(1); a.Stored && strings.HasPrefix(a.Key, "campaign:") {
			process, _, _ := strings.Cut(a.Client, ".")
			began[process] = append(began[process], a.From)
		}
	}
	for process, times := range began {
		most := 3.0 * slowWorkers // in the bucket, about to be sent, and sent slowly
		for _, p := range c.Processes {
			most += slowWorkers * float64(btoi(p.Name == process && p.Event == "started"))
		}
		slices.Sort(times)
		ahead := 1.0
		for i := 1; i < len(times) && ahead <= most; i++ {
			ahead = 1 + max(0, ahead-slowMarketing*seconds(times[i]-times[i-1]))
		}
		if ahead > most {
			c.find(verify.Fail, "", fmt.Sprintf("%s was more than %.0f marketing emails ahead of its limit of %d a second", process, most, slowMarketing))
		}
	}
}
