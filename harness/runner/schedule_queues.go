package runner

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/targets"
	"mailproof/internal/spelling"
)

const faultQueueStopped = "rabbitmq-queue-stopped"

// queueProblem says why the fault cannot have its queue.
func (s Schedule) queueProblem(f Scheduled) error {
	if f.Queue == "" {
		return nil
	}
	if f.Name != faultQueueStopped {
		return fmt.Errorf("only %s takes a queue", faultQueueStopped)
	}
	queues := s.Queues()
	if !slices.Contains(queues, f.Queue) {
		return fmt.Errorf("this schedule's notifyd has no queue %q%s (with its retry delays, it has %s)",
			f.Queue, spelling.Suggest(f.Queue, slices.Values(queues)), strings.Join(queues, ", "))
	}
	return nil
}

// Queues returns the names of the queues that notifyd has in this schedule.
func (s Schedule) Queues() []string { return targets.QueueNames(s.lanes(), s.system().RetryDelays) }

// lanes returns the lanes that notifyd has in this schedule. Those of requests need templates.
func (s Schedule) lanes() []string {
	lanes := []string{"ticket", "marketing"}
	if s.needsOwnTemplates() {
		lanes = append(lanes, "transactional", "urgent")
	}
	if s.sendsSMS() {
		lanes = append(lanes, "sms")
	}
	if s.sendsSMS() && s.needsOwnTemplates() {
		lanes = append(lanes, "urgent-sms")
	}
	return lanes
}
