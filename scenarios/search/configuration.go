package search

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// stratum is a set of groups whose faults end an attempt in a similar way. Each value of the configuration is dealt
// to at least one group of each stratum.
type stratum int

const (
	otherFaults stratum = iota
	accountRefused
	providerAway
	senderInterrupted
	attemptFails
)

func (g group) stratum() stratum {
	switch g.faults {
	case faults.GroupLimits, faults.GroupInputs, faults.GroupInTurn, faults.GroupOperators:
		return accountRefused
	case faults.GroupOutages, faults.GroupFailover, faults.GroupSilence, faults.GroupEachStep:
		return providerAway
	case faults.GroupReplies, faults.GroupAfterSending, faults.GroupList:
		return attemptFails
	case faults.GroupKills, faults.GroupLease, faults.GroupStalls, faults.GroupNested:
		if g.variant != "at-most-once" { // which never repeats an interrupted attempt
			return senderInterrupted
		}
	default:
	}
	return otherFaults
}

// dealer chooses the values of one schedule.
type dealer struct {
	seed  uint64     // of the whole search
	r     *rand.Rand // of this schedule
	index int        // in [groups], which later schedules are beyond
}

func (d dealer) isGroup() bool { return d.index < len(groups) }

// shuffled returns the numbers below n in an order that is the same for all schedules of the search.
func (d dealer) shuffled(purpose string, deck, n int) []int {
	h := fnv.New64a()
	h.Write(append([]byte(purpose), byte(deck)))
	return rand.New(rand.NewPCG(d.seed, h.Sum64())).Perm(n)
}

// deal returns a number below n. Groups that are alike get theirs from the same shuffled decks, so the first n of them
// get every number. A later schedule gets any.
func (d dealer) deal(purpose string, n int, alike func(a, b group) bool) int {
	if !d.isGroup() {
		return d.r.IntN(n)
	}
	var peers []int
	for i, g := range groups {
		if alike(g, groups[d.index]) {
			peers = append(peers, i)
		}
	}
	place := slices.Index(peers, d.index)
	return d.shuffled(purpose, peers[place-place%n], n)[place%n]
}

func sameStratum(a, b group) bool { return a.stratum() == b.stratum() }

func sameMarketing(a, b group) bool { return a.marketing == b.marketing }

// drawConfiguration draws what chooses a code path: the attempts, shared addresses, slow links and settings.
// A full flood keeps the usual configuration.
func (p *Plan) drawConfiguration(s *runner.Schedule) {
	if s.Marketing == fullFlood {
		return
	}
	d := dealer{seed: p.Seed - uint64(p.drawn), r: rand.New(rand.NewPCG(p.Seed, 1)), index: p.index()} //nolint:gosec // a count
	s.Attempts = max(leastAttempts(*s), 1+d.deal("attempts", runner.UsualAttempts, sameStratum))
	// Three groups of four share, because most of their customers still have an address of their own.
	if d.deal("addresses", 4, sameStratum) > 0 && !s.Faults.Needs(faults.NeedsOwnAddress) {
		s.ShareAddresses(d.r)
	}
	for i, f := range s.Faults {
		if runner.FaultNeeds(f.Name, faults.NeedsDelay) && d.isOnlySlow(f.Name) {
			s.Faults[i].Delay = between(d.r, shortestDelay, longestDelay)
		}
	}
	for _, setting := range runner.Settings(s.Monolith) {
		if s.AllowsSetting(setting.Name) && d.hasSetting(setting.Name) {
			s.Settings = append(s.Settings, setting.Name)
		}
	}
}

// leastAttempts is how many attempts the faults need to meet an email.
func leastAttempts(s runner.Schedule) int {
	least := 1
	for _, f := range s.Faults {
		if strings.Contains(f.Queue, ".retry.") {
			return runner.UsualAttempts
		}
		if f.When == "FAILED" {
			least = 2
		}
	}
	return least
}

// hasSetting is true for one schedule in four, so that most still test the default. [opening] allows no duplicate,
// of marketing either.
func (d dealer) hasSetting(name string) bool {
	if name != runner.MarketingAtLeastOnce {
		return d.deal(name, 4, sameStratum) == 0
	}
	isOpening := d.isGroup() && groups[d.index] == opening
	return !isOpening && d.deal(name, 4, sameMarketing) == 0
}

// Behind a slow link, one request or a whole transaction may outlast a drawn timer, while others succeed.
const shortestDelay, longestDelay = 300 * time.Millisecond, 1500 * time.Millisecond

// isOnlySlow lets each link be slow in one group and cut in another. The seed picks the one that is slow while the
// services are stopped. The groups that wait until the system gives a server up keep their links cut.
func (d dealer) isOnlySlow(fault string) bool {
	if !d.isGroup() {
		return d.r.IntN(3) == 0
	}
	links := scheduled(false, func(k faults.Kind) bool { return k.Needs&faults.NeedsDelay != 0 })
	isPicked := fault == links[d.shuffled("slow link", 0, len(links))[0]]
	switch groups[d.index].faults {
	case faults.GroupNested:
		return isPicked
	case kind(fault).Group:
		return !isPicked
	default:
		return false
	}
}

// plainerConfigurations returns the schedule with one part of its configuration as usual, for each part that is not.
func plainerConfigurations(s runner.Schedule) (all []runner.Schedule) {
	with := func(change func(c *runner.Schedule)) {
		c := s
		change(&c)
		all = append(all, c)
	}
	if len(s.Settings) > 1 {
		with(func(c *runner.Schedule) { c.Settings = nil })
	}
	if s.Attempts != 0 && s.Attempts <= runner.UsualAttempts { // more of them may be what its kills need
		with(func(c *runner.Schedule) { c.Attempts = 0 })
	}
	if s.SharedAddresses {
		all = append(all, s.WithOwnAddresses())
	}
	for i := range s.Settings {
		with(func(c *runner.Schedule) { c.Settings = slices.Delete(slices.Clone(s.Settings), i, i+1) })
	}
	for i, f := range s.Faults {
		if f.Delay != 0 {
			with(func(c *runner.Schedule) {
				c.Faults = slices.Clone(s.Faults)
				c.Faults[i].Delay = 0
			})
		}
	}
	return all
}
