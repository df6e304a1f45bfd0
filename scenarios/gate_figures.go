package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/summary"
	"mailproof/harness/verify/scenariocheck"
)

// What the lines of the gate say, from the variants alone.

func (r results) first() summary.Scenario {
	if len(r.list) == 0 {
		return summary.Scenario{}
	}
	return r.list[0]
}

// injections is how often a fault took effect, in all variants.
func (r results) injections(fault string) int {
	n := 0
	for _, result := range r.list {
		for _, f := range result.Faults {
			if f.Name == fault {
				n += f.Count
			}
		}
	}
	return n
}

// measured is a figure that the first variant took, 0 if it did not.
func (r results) measured(name string) float64 {
	for _, m := range r.first().Measured {
		if m.Name == name {
			return m.Value
		}
	}
	return 0
}

// once says what happened to the emails.
func (r results) once() string {
	n := r.first().Counts
	return fmt.Sprintf("%d emails delivered, %d required; %d duplicates, %d lost", n.Delivered, n.Due, n.Duplicates, n.Lost)
}

func (r results) perPolicy() string {
	parts := make([]string, len(r.list))
	for i, result := range r.list {
		n := result.Counts
		parts[i] = fmt.Sprintf("%s %d delivered, %d required, %d duplicates, %d UNKNOWN, %d lost", result.Policy, n.Delivered, n.Due, n.Duplicates, n.Unknown, n.Lost)
	}
	return strings.Join(parts, "; ")
}

func (r results) wholeFlood() string {
	parts := make([]string, len(r.list))
	for i, result := range r.list {
		all := result.Outcomes.Plus(result.Marketing)
		parts[i] = fmt.Sprintf("%s %d duplicates, %d lost, %d claimed after the cancellation was stored", result.Policy, all.Duplicates, all.Lost, all.CancelledButSent)
		if p := result.P95; p != nil {
			parts[i] += fmt.Sprintf(", p95 of %d timed tickets %s (< 5 s)", p.Tickets, milliseconds(p.P95))
		}
		parts[i] += fmt.Sprintf(", %d of %d marketing emails delivered, %d SIGKILLs", result.Marketing.Delivered, result.Marketing.Confirmed, result.Kills)
		if log := result.PostfixLog; log != nil {
			parts[i] += fmt.Sprintf(", with the log reader %d of %d emails exactly once and %d still UNKNOWN", log.ExactlyOnce, log.Required, log.Unknown)
		}
	}
	return strings.Join(parts, "; ")
}

// failureScenarios says what each of them did to the system, and what became of its emails.
func (r results) failureScenarios() string {
	var parts []string
	for _, s := range slices.Concat(r.list, r.others) {
		one := results{list: []summary.Scenario{s}}
		var what string
		switch s.Name {
		case "cancel-races":
			what = fmt.Sprintf("%d cancelled, %d claimed after the cancellation was stored", s.Outcomes.Cancelled, s.Outcomes.CancelledButSent)
		case "malformed-events":
			what = fmt.Sprintf("%d malformed inputs", one.injections("malformed-events")+one.injections("malformed-messages"))
		case "expired-lease":
			what = fmt.Sprintf("%d pauses past the lease", one.injections(faults.PausedName))
		case "queue-leader-lost":
			what = fmt.Sprintf("%d leaders gone", one.injections(faults.LeaderKilledName)+one.injections(faults.LeaderCutOffName))
		default:
			continue
		}
		parts = append(parts, fmt.Sprintf("%s %s, %d delivered, %d duplicates, %d lost", s.Name, what, s.Counts.Delivered, s.Counts.Duplicates, s.Counts.Lost))
	}
	return "under at-least-once: " + strings.Join(parts, "; ")
}

func (r results) combined() string {
	parts := make([]string, len(r.list))
	for i, result := range r.list {
		n := result.Counts
		p95 := results{list: r.list[i:]}.measured(scenariocheck.UntouchedLatency + ", p95")
		parts[i] = fmt.Sprintf("%s %d SIGKILLs, %d duplicates, %d UNKNOWN, %d lost, untouched tickets p95 %s",
			result.Policy, result.Kills, n.Duplicates, n.Unknown, n.Lost, milliseconds(p95))
	}
	return strings.Join(parts, "; ")
}

func (r results) givenUp() string {
	result := r.first()
	deadLetters := 0
	for _, q := range result.Queues {
		if strings.HasSuffix(q.Name, "dlq") {
			deadLetters += q.Messages
		}
	}
	return fmt.Sprintf("%.3g attempts per email (%d allowed) at %s, then %d of %d DEAD, %d dead letters",
		r.measured("attempts per email"), result.MaxAttempts, durations(result.RetryDelays), result.Counts.Dead, result.Counts.Confirmed, deadLetters)
}

func (r results) idling() string {
	refused := ""
	if i := slices.IndexFunc(r.others, func(s summary.Scenario) bool { return s.Name == refusedName }); i >= 0 {
		refused = fmt.Sprintf(" %.1f %% while it refuses connections,", results{list: r.others[i:]}.measured(scenariocheck.RefusedCPU))
	}
	return fmt.Sprintf("%s %.1f %% of a core while the server rejects every email,%s %.1f %% idle (< %d %%); %.3g deliveries per email",
		scenariocheck.MailService, r.measured(scenariocheck.DownCPU), refused, r.measured(scenariocheck.IdleCPU), scenariocheck.MaxCPU, r.measured("deliveries per email"))
}

// mainQueues are the two main queues and the dead-letter queue as M6-03 and M6-04
// name them.
func mainQueues() []string { return []string{"q.notify.ticket", "q.notify.marketing", "q.notify.dlq"} }

func (r results) queuesMissing() string {
	for _, name := range mainQueues() {
		if !slices.ContainsFunc(r.first().Queues, func(q evidence.QueueState) bool { return q.Name == name }) {
			return "the broker listed no queue " + name
		}
	}
	return ""
}

// queueTypes lists the main queues as the broker does, and counts the quorum queues of the
// whole run.
func (r results) queueTypes() string {
	var words []string
	for _, name := range mainQueues() {
		for _, q := range r.first().Queues {
			if q.Name == name {
				text := fmt.Sprintf("%s %s, %d members, leader %s", q.Name, q.Type, q.Members, q.Leader)
				if q.DeadLettering != nil && q.DeadLettering.Exchange != "" {
					text += ", dead letters to " + q.DeadLettering.Exchange
				}
				words = append(words, text)
			}
		}
	}
	quorum, all := 0, 0
	for _, result := range append(slices.Clone(r.list), r.others...) {
		for _, q := range result.Queues {
			all++
			if q.Type == "quorum" {
				quorum++
			}
		}
	}
	return fmt.Sprintf("%s; %d of %d queues of the run are quorum queues", strings.Join(words, "; "), quorum, all)
}

// milliseconds writes a figure in its unit; -1 stands for an email that never came.
func milliseconds(ms float64) string {
	switch {
	case ms < 0:
		return "∞"
	case ms < 1000:
		return fmt.Sprintf("%.0f ms", ms)
	default:
		return fmt.Sprintf("%.2f s", ms/1000)
	}
}
