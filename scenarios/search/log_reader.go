package search

import (
	"math/rand/v2"
	"slices"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// The streams of a search's seed that decide on the log reader, on monolithd and on the emails of its shop.
const (
	logReaderStream = 0x6c6f67
	monolithStream  = 0x6d6f6e6f
	shopStream      = 0x73686f70
)

// interruptingSends has the sets of [groups] that interrupt sends in like ways. In each set, one group has the log
// reader, and the others do without it.
var interruptingSends = [][]faults.Group{{faults.GroupKills}, {faults.GroupReplies}, {faults.GroupLease, faults.GroupStalls}}

// groupsWithLogReader says for each of [groups] whether it wants the reader. Of those that seldom interrupt a send, a
// third do.
func groupsWithLogReader(seed uint64) []bool {
	r := rand.New(rand.NewPCG(seed, logReaderStream))
	wanted := make([]bool, len(groups))
	for i := range wanted {
		wanted[i] = r.IntN(3) == 0
	}
	for _, set := range interruptingSends {
		members := groupIndexes(set)
		chosen := members[r.IntN(len(members))]
		for _, i := range members {
			wanted[i] = i == chosen
		}
	}
	return wanted
}

// groupIndexes returns indexes of [groups].
func groupIndexes(set []faults.Group) (indexes []int) {
	for i, g := range groups {
		if slices.Contains(set, g.faults) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// drawLogReader decides whether the reader of Postfix's log runs in the schedule of a group.
func (p *Plan) drawLogReader(s *runner.Schedule) {
	if p.drawn >= len(groups) {
		return
	}
	firstSeed := p.Seed - uint64(p.drawn) //nolint:gosec // it counts from 0
	if groupsWithLogReader(firstSeed)[p.index()] && suitsLogReader(*s) {
		s.Reconcile = runner.ByPostfixLog
	}
}

// suitsLogReader reports that a schedule can have the reader, and that its checks then stay true and as strict.
func suitsLogReader(s runner.Schedule) bool {
	breaksRabbitMQ := func(f runner.Scheduled) bool { return kind(f.Name).Breaks(evidence.RabbitMQ) }
	switch {
	case s.Reconcile != "" || !s.AllowsPostfixLog():
		return false
	case s.Faults.Needs(faults.NeedsDesk): // operators decide on the UNKNOWN emails
		return false
	case s.NoSweeper && slices.ContainsFunc(s.Faults, breaksRabbitMQ): // the reader leaves a failed wake-up to the sweeper
		return false
	case has(s, faults.GroupNested) && s.Variant == "at-least-once": // only a duplicate shows that a stop has cut a send off
		return false
	}
	return true
}
