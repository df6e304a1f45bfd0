package search

import (
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/apptest"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// mostChains are those of a drawn schedule. More would save starts of the application, but a later
// restart often sends what an earlier fault has left behind.
const mostChains = 5

// DrawFor draws a schedule for an application. It depends on the seed and the menu alone.
func DrawFor(m apptest.Menu, seed uint64) record.Schedule {
	r := rand.New(rand.NewPCG(seed, 0))
	s := record.Schedule{Format: record.ScheduleFormat, Seed: seed}
	if m.Copies && r.IntN(3) == 0 {
		s.Copies = 2
	}
	if m.Customers == 0 { // a workload does not wait for a second chain
		c := drawChain(r, m)
		if first := &c.Faults[0]; first.Skip == 0 {
			first.Skip = r.IntN(m.Emails/2 + 1)
		}
		s.Chains = append(s.Chains, c)
		return s
	}
	// The last customer orders without a fault, and shows that the application goes on.
	for left := max(1, m.Customers-1); left > 0 && len(s.Chains) < mostChains; {
		c := drawChain(r, m)
		if left >= 3 && r.IntN(4) == 0 {
			c.Customers = 3
		}
		s.Chains, left = append(s.Chains, c), left-max(1, c.Customers)
	}
	return s
}

// drawChain draws two faults, and sometimes three. Mostly the email fails first and steps follow, because
// "mailproof test" knows only the steps of an order that goes well.
func drawChain(r *rand.Rand, m apptest.Menu) (c faults.Chain) {
	for i := range 2 + r.IntN(4)/3 {
		likely := map[bool]faults.Aim{true: faults.AtEmail, false: faults.AtStep}[i == 0]
		kinds := slices.DeleteFunc(slices.Clone(m.Faults), func(k faults.Kind) bool { return k.Once.Aim != likely })
		if len(kinds) == 0 || r.IntN(3) > 0 {
			kinds = m.Faults
		}
		c.Faults = append(c.Faults, drawLink(r, m, kinds[r.IntN(len(kinds))], c.Faults))
	}
	return c
}

func drawLink(r *rand.Rand, m apptest.Menu, k faults.Kind, before []faults.Link) faults.Link {
	l := faults.Link{Name: k.Name}
	if k.Once.Lasts > 0 {
		l.Lasts = between(r, k.Once.Lasts/4, k.Once.Lasts)
	}
	switch k.Once.Aim {
	case faults.AtEmail, faults.AtSender:
		if k.AfterStoring != nil {
			l.WhenStored = r.IntN(2) == 0
		}
		return l
	case faults.AtStep:
		if l.Skip = r.IntN(1 + r.IntN(4)); len(before) == 0 {
			l.Skip = r.IntN(6)
		}
		return l
	case faults.AtProcess:
		l.Target = m.Processes[r.IntN(len(m.Processes))]
	case faults.AtService:
		l.Target = m.Services[r.IntN(len(m.Services))]
	}
	switch way := r.IntN(3); {
	case way == 0 && k.Once.Aim != faults.AtTime:
		l.WhenStored = true
	case len(before) > 0 && way == 1:
		l.After = between(r, 0, max(time.Second, before[len(before)-1].Lasts.D()))
	case len(before) == 0 && k.Once.Aim == faults.AtProcess:
		l.After = between(r, 0, time.Second/2)
	}
	return l
}

// asItHappened is the schedule without the faults that had no effect, and with the steps that the others met.
// named are its chains that met an email of a finding.
func asItHappened(f failing[record.Schedule, apptest.Tried]) (s record.Schedule, named []faults.Chain) {
	s = f.schedule
	s.Chains = nil
	for i, met := range f.result.Chains {
		c := faults.Chain{Customers: f.schedule.Chains[i].Customers}
		for _, struck := range met.Faults {
			c.Faults = append(c.Faults, struck.Link)
		}
		if len(c.Faults) == 0 {
			continue
		}
		if s.Chains = append(s.Chains, c); slices.ContainsFunc(met.Customers, f.result.Names) {
			named = append(named, c)
		}
	}
	return s, named
}

// smallerFor is [candidates] for an application.
func smallerFor(f failing[record.Schedule, apptest.Tried]) (all []record.Schedule) {
	s, named := asItHappened(f)
	with := func(copies int, chains ...faults.Chain) {
		c := s
		c.Copies, c.Chains = copies, slices.DeleteFunc(slices.Clone(chains), func(c faults.Chain) bool { return len(c.Faults) == 0 })
		if len(c.Chains) > 0 && size(c) < size(f.schedule) && !slices.ContainsFunc(all, func(other record.Schedule) bool { return other.String() == c.String() }) {
			all = append(all, c)
		}
	}
	changed := func(i int, c faults.Chain) { with(s.Copies, slices.Replace(slices.Clone(s.Chains), i, i+1, c)...) }
	for _, c := range named[:min(len(named), 2)] {
		with(0, faults.Chain{Faults: c.Faults})
		with(s.Copies, c)
	}
	for half := range slices.Chunk(s.Chains, max(1, (len(s.Chains)+1)/2)) {
		with(s.Copies, half...)
	}
	for i := range s.Chains {
		changed(i, faults.Chain{})
	}
	for i, c := range s.Chains {
		for j := range c.Faults {
			changed(i, faults.Chain{Customers: c.Customers, Faults: slices.Delete(slices.Clone(c.Faults), j, j+1)})
		}
		changed(i, faults.Chain{Faults: c.Faults})
	}
	with(0, s.Chains...)
	return all
}

func size(s record.Schedule) int {
	n := max(1, s.Copies)
	for _, c := range s.Chains {
		n += len(c.Faults) + max(1, c.Customers)
	}
	return n
}
