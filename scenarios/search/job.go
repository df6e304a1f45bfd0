package search

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
)

const (
	// scheduleCores is what a schedule keeps busy under its load, in its services and in the servers.
	scheduleCores = 0.44
	// reconnectCores is that of a schedule with [manyBreaks] faults of RabbitMQ or more. After each one, its services may
	// open all their sessions again, and declare the topology on each.
	reconnectCores = 2 * scheduleCores
	manyBreaks     = 5
	// restartCores is that of a schedule whose faults restart the servers.
	restartCores = 1.3
	// startAndEnd is the time that a schedule takes before its first customer and after its last fault.
	startAndEnd = 15 * time.Second
	// lightServers is their name in the queue.
	lightServers = "light"
)

// AtOnce is how many schedules this machine has cores and memory for.
func AtOnce() int {
	capacity := queue.ThisMachine()
	return max(1, min(capacity.Jobs, int(capacity.Cores/scheduleCores)))
}

// jobOf is what a run of the schedule needs.
func (s *Search) jobOf(schedule runner.Schedule, rank queue.Rank) queue.Job {
	load := max(customers/perSecond*time.Second, faultsEnd(schedule), nestsLast(schedule))
	job := queue.Job{
		Rank: rank, Cores: scheduleCores, Takes: startAndEnd + load + schedule.RelayWait(),
		Alone: schedule.Marketing >= fullFlood || schedule.WholeCampaign, Exclusive: schedule.Faults.Exclusive(),
	}
	switch {
	case job.Exclusive:
		job.Cores = restartCores
	case rabbitMQBreaks(schedule) >= manyBreaks:
		job.Cores = reconnectCores
	}
	if s.runsOnLightServers(schedule) {
		job.Servers = lightServers
	}
	return job
}

func rabbitMQBreaks(schedule runner.Schedule) (n int) {
	for _, f := range schedule.Faults {
		if kind(f.Name).Breaks(evidence.RabbitMQ) {
			n++
		}
	}
	return n
}

// runsOnLightServers reports a schedule to which replicas and fsync make no difference: it kills no server, and no
// fault is aimed at RabbitMQ.
func (s *Search) runsOnLightServers(schedule runner.Schedule) bool {
	touchesRabbitMQ := slices.ContainsFunc(schedule.Faults, func(f runner.Scheduled) bool {
		k := kind(f.Name)
		return k.Breaks(evidence.RabbitMQ) || k.Needs&faults.NeedsRabbitMQ != 0
	})
	return s.hasLightServers && !touchesRabbitMQ && !mustRunAlone(schedule)
}

// loadWatcher shows nothing, because many schedules run at a time. It calls loadEnded while its schedule waits for the
// last emails.
type loadWatcher struct{ loadEnded func() }

func (loadWatcher) Begin(int, int, runner.Scenario, runner.Variant) {}

func (w loadWatcher) Status(status runner.Status) {
	if status.Phase == runner.PhaseQuiesce {
		w.loadEnded()
	}
}

func (loadWatcher) Done(summary.Scenario) {}
