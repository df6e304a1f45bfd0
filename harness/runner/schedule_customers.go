package runner

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/faults"
)

// GeneratedCustomers is the short form of [Workload.Customers] in a file.
type GeneratedCustomers struct {
	// Count is 0 for customers who keep coming until the campaign and the faults have ended.
	Count     int     `json:"count,omitempty"`
	PerSecond float64 `json:"per_second"`
	// Cancel and Overtake are separate shares of all customers. The first cancel soon after their confirmation.
	// The cancellation of the others reaches notifyd before their confirmation.
	Cancel   float64 `json:"cancel,omitempty"`
	Overtake float64 `json:"overtake,omitempty"`
}

const (
	maxCustomers = 100_000
	// The limits of their rate, per second.
	minCustomerRate, maxCustomerRate = 0.01, 1000
	// The limits of the time for which customers without a count come.
	minOpenLoad, maxOpenLoad = 30 * time.Second, time.Hour
)

func (s Schedule) customersProblem() error {
	g := s.Generated
	switch {
	case g == nil:
		return nil
	case g.Count < 0 || g.Count > maxCustomers:
		return fmt.Errorf("customers: count is %d, and must be from 1 to %d", g.Count, maxCustomers)
	case g.Count == 0 && !s.WholeCampaign && s.Minimums.Confirmed == 0:
		return errors.New(`customers: count is missing; only with "whole_campaign" or "minimums": {"confirmed": …} can they come until the faults have ended`)
	case g.Count == 0 && (s.BehindMarketing || s.SharedAddresses || s.Faults.has(faults.Lose250Name)):
		return errors.New("customers: count is missing, and behind_marketing, shared_addresses and the fault lose-250 need it")
	case g.Count == 0 && s.Faults.has(faults.DeadThenReplayedName):
		return errors.New("customers: count is missing, and the fault dead-then-replayed needs it")
	case g.PerSecond < minCustomerRate || g.PerSecond > maxCustomerRate:
		return fmt.Errorf("customers: per_second is %g, and must be from %g to %d", g.PerSecond, minCustomerRate, maxCustomerRate)
	case g.Cancel < 0 || g.Overtake < 0 || g.Cancel+g.Overtake > 1:
		return fmt.Errorf("customers: cancel is %g and overtake is %g; they are shares such as 0.1, and together at most 1", g.Cancel, g.Overtake)
	case g.Overtake > 0 && s.Monolith:
		return errors.New("customers: monolithd has no events, so no cancellation can overtake")
	case g.Count == 0 && len(s.Notifications) > 0:
		return errors.New("customers: count is missing, and notifications need it")
	case g.Count > 0 && portion(g.Cancel, g.Count)+portion(g.Overtake, g.Count) > g.Count:
		return fmt.Errorf("customers: %d are too few for both cancel and overtake", g.Count)
	}
	return nil
}

// openEnded reports that customers keep coming until the campaign and the faults have ended.
func (w Workload) openEnded() bool { return w.Generated != nil && w.Generated.Count == 0 }

// portion returns a share of n, and at least one unless the share is 0.
func portion(share float64, n int) int {
	const roundingError = 1e-6
	return max(int(share*float64(n)+roundingError), btoi(share > 0))
}

// draw needs a count, and values that [Schedule.customersProblem] accepts.
func (g GeneratedCustomers) draw(seed uint64) []Booking {
	n := g.Count
	r := NewRand(seed, "schedule", "customers")
	customers, _ := drawBookings(r, n, g.PerSecond, "guest") // it only refuses a negative count or a rate of zero
	drawAddresses(r, customers)
	overtaken := portion(g.Overtake, n)
	cancelling := min(n, overtaken+portion(g.Cancel, n))
	for place, i := range r.Perm(n)[:cancelling] {
		after := DrawEarly(r, cancelWithin)
		if place < overtaken {
			customers[i].Overtaken = true
			after = Duration(faults.LateReply) // so that only the early cancellation can stop the email
		}
		customers[i].Then = []Step{{After: after, Do: Cancel}}
	}
	return customers
}

// drawOpenEnded draws as many customers as can come in a schedule that gives no count.
func (s Schedule) drawOpenEnded() []Booking {
	lasts := maxLoad
	if s.WholeCampaign {
		lasts = maxOpenLoad
	}
	g := *s.Generated
	g.Count = min(maxCustomers, int(math.Ceil(g.PerSecond*lasts.Seconds())))
	return g.draw(s.Seed)
}

// WithSeed returns the schedule under another seed. Customers that its file gives as a count are drawn from
// that seed, and are listed in Customers from then on.
func (s Schedule) WithSeed(seed uint64) Schedule {
	s.Seed = seed
	if s.Generated != nil && !s.openEnded() {
		s.Customers = s.Generated.draw(seed)
		s.Generated = nil
		if s.SharedAddresses {
			s.ShareAddresses(NewRand(seed, "schedule", "shared addresses"))
		}
	}
	return s
}

// scheduleFields is a schedule without its methods.
type scheduleFields Schedule

// shortSchedule is the form of a file whose customers are an object instead of a list.
type shortSchedule struct {
	scheduleFields
	Customers *GeneratedCustomers `json:"customers"`
}

// MarshalJSON writes a file for [LoadSchedule].
func (s Schedule) MarshalJSON() ([]byte, error) {
	if s.Generated == nil {
		return json.Marshal(scheduleFields(s))
	}
	return json.Marshal(shortSchedule{scheduleFields(s), s.Generated})
}

func (w Workload) describeCustomers() string {
	switch {
	case w.openEnded():
		return fmt.Sprintf("%g customers a second", w.Generated.PerSecond)
	case w.Generated != nil:
		return fmt.Sprintf("%d customers", w.Generated.Count)
	}
	return fmt.Sprintf("%d customers", len(w.Customers))
}

// DrawCustomers draws n customers. One in three changes the booking afterwards. Orders of monolithd
// can only be cancelled.
func DrawCustomers(r *rand.Rand, n int, perSecond float64, monolith bool) ([]Booking, error) {
	customers, err := drawBookings(r, n, perSecond, "guest")
	drawAddresses(r, customers)
	for i := range customers {
		if r.IntN(3) == 0 {
			customers[i].Overtaken, customers[i].Then = DrawChanges(r)
		}
		if monolith {
			customers[i].Overtaken = false
			customers[i].Then = slices.DeleteFunc(customers[i].Then, func(s Step) bool { return s.Do != Cancel && s.Do != Ask })
		}
	}
	drawRaces(r, customers, monolith)
	return customers, err
}
