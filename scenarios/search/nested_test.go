package search

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestTheNestedGroupStopsTheSenderInsideEachServersFault(t *testing.T) {
	t.Parallel()
	for monolith, servers := range map[bool]int{false: 4, true: 2} {
		plan := Plan{Monolith: monolith, Planned: Coverage{}, drawn: 1}
		s, held := plan.Next(), map[evidence.Server]bool{}
		for _, f := range s.Faults {
			if f.Name == "mail-service-stopped" {
				held[kind(f.While).Servers[0]] = true
			}
		}
		require.Len(t, held, servers)
		require.Greater(t, s.Customers[len(s.Customers)-1].At.D(), nestsLast(s)*2/3, "customers come during the last nest too")
	}
}

func TestAPairCountsOnlyIfTheSignalCameInsideTheOuterFault(t *testing.T) {
	t.Parallel()
	fault := func(name string, from, to int64) evidence.Fault {
		return evidence.Fault{Name: name, Start: from, End: to, Outcome: evidence.Installed, Witness: "seen", Processes: []string{"notifyd-1"}}
	}
	c := Coverage{}
	c.add(&evidence.History{
		Faults:    []evidence.Fault{fault("reply-late", 1, 5), fault("postgres-stalled", 4, 9), fault("mail-service-stopped", 3, 12)},
		Processes: []evidence.Process{{Name: "notifyd-1", Event: "terminated", At: 6}},
	})
	require.Equal(t, Coverage{"mail-service-stopped": {"while postgres-stalled": 1}}, c)
	require.Contains(t, c.Table(true), "postgres-stalled         not yet: customers-cancel, mail-service-killed\n")
}

func TestShrinkingKeepsTheOnePairThatMatters(t *testing.T) {
	t.Parallel()
	lost := found(verify.Fail, "nothing-lost")
	s := Search{Dir: t.TempDir(), execute: func(_ context.Context, s runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		if _, err := s.Scenario("smaller"); err != nil {
			return summary.Scenario{}, err
		}
		if slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool {
			return f.Name == "mail-service-stopped" && f.While == "rabbitmq-unreachable"
		}) {
			return lost, nil
		}
		return summary.Scenario{Verdict: verify.Pass}, nil
	}}
	plan := Plan{Planned: Coverage{}, drawn: 1}
	last, err := s.Shrink(t.Context(), &Found{Result: lost, Schedule: plan.Next()}, time.Hour, func(string) {})
	require.NoError(t, err)
	require.Equal(t, [][]int{{0, 1}}, last.Schedule.Faults.Nests())
}

func TestReportsArriveWhilePostgresRefusesConnections(t *testing.T) {
	t.Parallel()
	plan := Plan{Planned: Coverage{}, drawn: slices.IndexFunc(groups, func(g group) bool { return g.faults == kind("postgres-refuses").Group })}
	s := plan.Next()
	require.True(t, slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool {
		return f.Name == "reports-arrive" && f.While == "postgres-refuses"
	}))
	scenario, err := s.Scenario("in-turn")
	require.NoError(t, err)
	require.Contains(t, scenario.Sample().Checks, "reports-are-recorded")
}
