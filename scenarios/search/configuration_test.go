package search

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// groupsOf returns the schedules of a seed in the order of groups.
func groupsOf(t *testing.T, seed uint64) []runner.Schedule {
	t.Helper()
	plan := Plan{Seed: seed, Planned: Coverage{}}
	all := make([]runner.Schedule, len(groups))
	for _, i := range groupOrder(seed) {
		all[i] = plan.Next()
		_, err := all[i].Scenario("schedule")
		require.NoError(t, err)
	}
	return all
}

func TestEverySeedGivesEachStratumEveryValue(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		seen := map[stratum][]string{}
		for i, s := range groupsOf(t, seed) {
			values := []string{fmt.Sprint("attempts ", s.Attempts)}
			for _, setting := range runner.Settings(false) {
				values = append(values, fmt.Sprint(setting.Name, " ", slices.Contains(s.Settings, setting.Name)))
			}
			seen[groups[i].stratum()] = append(seen[groups[i].stratum()], values...)
		}
		want := []string{"attempts 1", "attempts 2", "attempts 3", "attempts 4"}
		for _, setting := range runner.Settings(false) {
			if setting.Name != runner.MarketingAtLeastOnce {
				want = append(want, setting.Name+" true", setting.Name+" false")
			}
		}
		require.Len(t, seen, 5)
		for stratum, values := range seen {
			require.Subset(t, values, want, "seed %d, stratum %d", seed, stratum)
		}
	}
}

func TestEverySeedHasBothSidesOfEachChoice(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		var seen []string
		for _, s := range groupsOf(t, seed) {
			addresses := map[string]bool{}
			for _, b := range s.Customers {
				addresses[b.Recipient] = true
			}
			seen = append(seen, fmt.Sprint("shared ", len(addresses) < len(s.Customers)))
			if s.Marketing > 0 {
				seen = append(seen, fmt.Sprint("marketing again ", slices.Contains(s.Settings, runner.MarketingAtLeastOnce)))
			}
			for _, f := range s.Faults {
				seen = append(seen, fmt.Sprint(f.Name, " slow ", f.Delay > 0))
			}
		}
		for _, choice := range []string{"shared", "marketing again", "postgres-unreachable slow", "kafka-unreachable slow", "rabbitmq-unreachable slow"} {
			require.Subset(t, seen, []string{choice + " true", choice + " false"}, "seed %d", seed)
		}
	}
}

func TestEachGroupGetsEveryNumberOfAttemptsThatItsFaultsAllow(t *testing.T) {
	t.Parallel()
	seen := make([][]int, len(groups))
	for seed := range uint64(40) {
		for i, s := range groupsOf(t, seed) {
			seen[i] = append(seen[i], s.Attempts)
		}
	}
	for i, g := range groups {
		switch {
		case g.faults == faults.GroupSweeper: // it loses the messages of retries
			require.NotContains(t, seen[i], 1)
		case g != otherQueues:
			require.Subset(t, seen[i], []int{1, 2, 3, 4}, "group %d", i+1)
		}
	}
	require.Equal(t, 4, leastAttempts(runner.Schedule{Faults: []runner.Scheduled{{Name: queueStopped, Queue: "q.notify.retry.4s"}}}))
}

func TestShrinkingKeepsOnlyTheConfigurationThatMatters(t *testing.T) {
	t.Parallel()
	lost := found(verify.Fail, "nothing-lost")
	search := Search{Dir: t.TempDir(), execute: func(_ context.Context, s runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		_, err := s.Scenario("schedule")
		if slices.Contains(s.Settings, "stated-rate") && len(s.Faults) > 0 {
			return lost, err
		}
		return summary.Scenario{Verdict: verify.Pass}, err
	}}
	first := runner.Schedule{
		Variant: "at-least-once", Attempts: 1, SharedAddresses: true, Settings: []string{"debug-log", "stated-rate"},
		Customers: []runner.Booking{{ID: "a", Recipient: "anna@customers.test"}, {ID: "b", Recipient: "anna@customers.test"}},
		Faults:    []runner.Scheduled{{Name: "kafka-unreachable", Delay: runner.Duration(time.Second)}},
	}
	last, err := search.Shrink(t.Context(), &Found{Result: lost, Schedule: first}, time.Hour, func(string) {})
	require.NoError(t, err)
	require.Equal(t, []string{"stated-rate"}, last.Schedule.Settings)
	require.Zero(t, last.Schedule.Attempts)
	require.False(t, last.Schedule.SharedAddresses)
	require.Zero(t, last.Schedule.Faults[0].Delay)
}

func TestASmallerScheduleDropsTheDemandsThatItCouldNotMeet(t *testing.T) {
	t.Parallel()
	s := runner.Schedule{
		Variant: "at-least-once", Attempts: 9, Checks: []string{"faults-under-load", "nothing-lost"},
		Customers: []runner.Booking{{ID: "a", Recipient: "a@x.test"}, {ID: "b", Recipient: "b@x.test"}},
		Faults:    []runner.Scheduled{{Name: "kill-at-random", Times: 8}},
		Minimums:  runner.Minimums{Confirmed: 2, Injections: map[string]int{"kill-at-random": 8}},
	}
	found := &Found{Schedule: s}
	found.Result.Findings = []verify.Finding{{Invariant: "nothing-lost", Verdict: verify.Fail}}
	smaller := candidates(found)
	require.NotEmpty(t, smaller)
	for _, c := range smaller {
		_, err := c.Scenario("smaller")
		require.NoError(t, err)
		require.Zero(t, c.Minimums)
		require.Equal(t, []string{"nothing-lost"}, c.Checks)
		require.Equal(t, 9, c.Attempts)
	}
}

func TestShrinkingTriesNoScheduleThatCannotRun(t *testing.T) {
	t.Parallel()
	s := runner.Schedule{
		Variant: "at-most-once", Marketing: 5000, MarketingFirst: true, Senders: 3,
		Customers: []runner.Booking{{ID: "a", Recipient: "anna@customers.test"}, {ID: "b", Recipient: "bob@customers.test"}},
		Faults:    []runner.Scheduled{{Name: faults.QuotaRenews}},
	}
	smaller := candidates(&Found{Result: found(verify.Fail, "nothing-lost"), Schedule: s})
	require.NotEmpty(t, smaller)
	for _, c := range smaller {
		_, err := c.Scenario("schedule")
		require.NoError(t, err)
	}
}
