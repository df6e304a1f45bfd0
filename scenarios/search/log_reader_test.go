package search

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

func hasFault(s runner.Schedule, name string) bool {
	return slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool { return f.Name == name })
}

func TestEverySeedInterruptsSendsWithAndWithoutTheLogReader(t *testing.T) {
	t.Parallel()
	policies := map[string]bool{}
	for seed := range uint64(20) {
		plan := Plan{Seed: seed, Planned: Coverage{}}
		all := plan.everyGroup()
		for _, like := range [][]string{{"killed-after-storing"}, {"stalls-at-dot"}, {"paused-before-dot", "mail-service-paused"}} {
			reads := map[bool]bool{}
			for _, s := range all {
				isLike := slices.ContainsFunc(like, func(name string) bool { return hasFault(s, name) })
				if isLike {
					reads[s.Reconcile == runner.ByPostfixLog] = true
				}
			}
			require.Len(t, reads, 2, "%v with seed %d", like, seed)
		}
		for _, s := range all {
			for _, name := range []string{"killed-after-storing", "stalls-at-dot"} {
				if s.Reconcile == runner.ByPostfixLog && hasFault(s, name) {
					policies[name+" "+s.Variant] = true
				}
			}
		}
	}
	require.Len(t, policies, 4, "the seed chooses the groups")
}

func TestNoGroupHasALogReaderThatCannotWork(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		plan := Plan{Seed: seed, Planned: Coverage{}}
		for _, s := range plan.everyGroup(monolithGroups(seed)...) {
			_, err := s.Scenario("schedule")
			require.NoError(t, err)
			if s.Reconcile != runner.ByPostfixLog {
				continue
			}
			require.False(t, s.Faults.Needs(faults.NeedsDesk), s.String())
			for _, f := range s.Faults {
				require.False(t, s.NoSweeper && kind(f.Name).Breaks(evidence.RabbitMQ), s.String())
			}
		}
	}
}
