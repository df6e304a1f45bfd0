package runner

import (
	"cmp"
	"time"

	"mailproof/harness/runner/queue"
)

// BaseCost is the cores that a variant needs without customers, and emailCost those for each
// email a second, in its services and in the shared servers.
const BaseCost, emailCost = 0.25, 0.013

// CostAt is the [Scenario.Cost] of a variant with so many customers a second.
func CostAt(perSecond float64) float64 { return BaseCost + emailCost*perSecond }

// job is what a variant of the scenario needs.
func (s Scenario) job(load Load) queue.Job {
	job := queue.Job{
		Rank: s.rank(), Cores: cmp.Or(s.Cost, CostAt(load.PerSecond)), Takes: s.Expect,
		Alone: s.Alone || s.RunsFirst, Exclusive: s.Exclusive,
	}
	if s.Serial {
		job.Serial = s.Name
	}
	return job
}

// jobOf is the variant's job, with its rank in this runner's queue.
func (r *Runner) jobOf(s Scenario, v Variant) queue.Job {
	job := s.job(s.For(v, r.Seed).Load)
	if r.HasJobsOnOtherServers && job.Rank == queue.Breaking && !job.Alone {
		job.Rank = queue.Ordinary
	}
	return job
}

func (s Scenario) rank() queue.Rank {
	switch {
	case s.RunsFirst:
		return queue.First
	case s.Exclusive:
		return queue.Breaking
	case s.Alone:
		return queue.Measuring
	case s.Waits:
		return queue.Throughout
	case s.RunsEarly:
		return queue.Early
	default:
		return queue.Ordinary
	}
}

// RelayWait is how long the schedule's scheduled messages may wait after its faults, with nothing else to do.
func (s Schedule) RelayWait() time.Duration {
	var setup Setup
	s.withOwnMessages(&setup)
	return setup.relayWait
}

// cues are the moments at which a variant lets others start. Each may be nil.
type cues struct {
	loadEnded func() // the customers and the faults are done
	// ticketsArrived: the mail server has each ticket of the load, and the variant mostly waits for a lease.
	ticketsArrived func()
}

func (s Scenario) cuesFor(ticket *queue.Ticket) cues {
	c := cues{loadEnded: ticket.LoadEnded}
	if s.RunsFirst {
		c.ticketsArrived = ticket.Measured
	}
	return c
}

func cue(f func()) {
	if f != nil {
		f()
	}
}
