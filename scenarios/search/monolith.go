package search

import (
	"math/rand/v2"
	"slices"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// onMonolith has the sets of [groups] of which one each also runs on monolithd: for kills, for faults of the mail
// server, and for faults of the database.
var onMonolith = [][]faults.Group{
	{faults.GroupKills},
	{faults.GroupReplies, faults.GroupOutages, faults.GroupLimits, faults.GroupFailover},
	{faults.GroupStalls, faults.GroupAnswers, faults.GroupInTurn},
}

// withShopEmails has the groups in which a shop uses monolithd for its own emails too: those that interrupt sends, and
// one in which Postgres's answers are lost.
var withShopEmails = []faults.Group{faults.GroupKills, faults.GroupReplies, faults.GroupAnswers}

// drawShopEmails adds them to the schedule of such a group.
func (p *Plan) drawShopEmails(s *runner.Schedule) {
	if p.Monolith && p.drawn < len(groups) && slices.Contains(withShopEmails, groups[p.index()].faults) {
		s.DrawShopEmails(rand.New(rand.NewPCG(p.Seed, shopStream)))
	}
}

// monolithGroups draws the schedules that a search of the pipeline's groups runs on monolithd. The first nested group is
// always among them, because it sends SIGTERM while emails wait for their replies, and while Postgres is away.
func monolithGroups(seed uint64) (all []runner.Schedule) {
	plan := Plan{Seed: seed, Monolith: true, Planned: Coverage{}}
	byGroup := make([]runner.Schedule, len(groups))
	for _, i := range groupOrder(seed) {
		byGroup[i] = plan.Next()
	}
	r := rand.New(rand.NewPCG(seed, monolithStream))
	all = append(all, byGroup[groupIndexes([]faults.Group{faults.GroupNested})[0]])
	for _, set := range onMonolith {
		members := groupIndexes(set)
		all = append(all, byGroup[members[r.IntN(len(members))]])
	}
	all[r.IntN(len(all))].WakeUps = true // the others poll
	return all
}
