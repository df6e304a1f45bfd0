package runner

import (
	"fmt"

	"mailproof/internal/freememory"
)

// The harness holds a run's whole history in memory while it evaluates the run. These are its bytes for each email.
const (
	memoryPerSentMarketing    = 22_000
	memoryPerStoppedMarketing = 14_000
	memoryPerTicket           = 55_000 // the history also has its requests, events and texts
)

// brokersMemory is about what Kafka and the three RabbitMQ nodes need, in bytes.
const brokersMemory = 1_000_000_000

// CheckMemory returns an error if a run of the schedule needs more memory than the machine and the cgroup of this
// process have left. Call it before the servers start.
func (s Schedule) CheckMemory() error { return s.memoryProblem(freememory.Read()) }

func (s Schedule) memoryProblem(free freememory.Amount) error {
	s = s.withCampaign()
	var perMarketing, brokers int64 = memoryPerStoppedMarketing, brokersMemory
	if s.WholeCampaign {
		perMarketing = memoryPerSentMarketing
	}
	if s.Monolith {
		brokers = 0
	}
	tickets := s.Baseline.Count + s.expectedCustomers() + len(s.Notifications)
	needed := int64(s.Marketing)*perMarketing + int64(tickets)*memoryPerTicket + brokers
	if needed <= free.Bytes {
		return nil
	}
	const kB, gB = 1000, 1e9
	return fmt.Errorf("the run needs about %.1f GB of memory, and %s has %.1f GB available; lower marketing (%d emails, %d kB each) or the customers and notifications (%d, %d kB each)",
		float64(needed)/gB, free.Of, float64(free.Bytes)/gB, s.Marketing, perMarketing/kB, tickets, memoryPerTicket/kB)
}

func (s Schedule) expectedCustomers() int {
	switch {
	case s.openEnded():
		lasts := max(minOpenLoad.Seconds(), float64(s.Marketing)/usualCampaignRate)
		return min(maxCustomers, max(s.Minimums.Confirmed, int(s.Generated.PerSecond*lasts)))
	case s.Generated != nil:
		return s.Generated.Count
	}
	return len(s.Customers)
}
