package search

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// searchWith runs a search whose schedules take so long each, and in which each fault takes effect.
func searchWith(t *testing.T, s *Search, each, length time.Duration) (ran []runner.Schedule) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		s.Dir = t.TempDir()
		s.Coverage = full() // as after many searches
		s.execute = func(_ context.Context, schedule runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
			_, err := schedule.Scenario("schedule")
			result := summary.Scenario{Verdict: verify.Pass}
			for _, f := range schedule.Faults {
				result.Faults = append(result.Faults, summary.FaultResult{Name: f.Name, Witness: "seen"})
			}
			mu.Lock()
			ran = append(ran, schedule)
			mu.Unlock()
			time.Sleep(each)
			return result, err
		}
		_, err := s.Run(t.Context(), length)
		require.NoError(t, err)
	})
	return ran
}

func TestEveryGroupTriesEachFaultOnASlowMachineWithAnySeed(t *testing.T) {
	t.Parallel()
	for _, monolith := range []bool{false, true} {
		for seed := range uint64(10) {
			s := &Search{Seed: seed, Monolith: monolith, EveryGroup: true}
			ran := searchWith(t, s, time.Hour, 0)
			require.Len(t, ran, len(groups))
			require.Empty(t, s.Report().NotTried, "seed %d", seed)
			require.Zero(t, s.progress.GroupsLeft)
			require.True(t, mustRunAlone(ran[0]), "later, it would have to wait until all others have ended")
		}
	}
}

func TestADurationAloneStillEndsTheSearchAndOutlastsTheGroups(t *testing.T) {
	t.Parallel()
	require.Len(t, searchWith(t, &Search{}, time.Minute, 90*time.Second), 2)
	more := searchWith(t, &Search{EveryGroup: true}, time.Minute, time.Duration(len(groups))*time.Minute+90*time.Second)
	require.Len(t, more, len(groups)+2)
}

func TestAnOutageOfEachServerOutlastsEveryTimer(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		plan, crossed := Plan{Seed: seed, Planned: Coverage{}}, map[string]bool{}
		for _, s := range plan.everyGroup() {
			require.NotEmpty(t, s.Timers)
			var longest runner.Duration
			for _, timer := range s.Timers {
				longest = max(longest, timer)
			}
			for _, f := range s.Faults {
				crossed[f.Name] = crossed[f.Name] || f.Lasts > longest && s.Customers[len(s.Customers)-1].At > f.After+longest
			}
		}
		for _, name := range []string{"kafka-unreachable", "mail-database-stalled", "postgres-refuses", "rabbitmq-stalled", queueStopped} {
			require.True(t, crossed[name], "%s with seed %d", name, seed)
		}
	}
}

// The check cancel-beats-schedule judges only a cancellation that came 5 s before its reminder.
// Where the system is slow to recover, their few seconds would pass without an email.
func TestAShortFaultOfTheMailServerWaitsUntilEmailsAreSentAgain(t *testing.T) {
	t.Parallel()
	waitsFor := map[string]string{}
	for _, s := range searchWith(t, &Search{EveryGroup: true}, time.Hour, 0) {
		for _, f := range s.Faults {
			waitsFor[f.Name] = f.When
		}
	}
	for _, name := range []string{"account-blocked", "provider-silent", "token-revoked"} {
		require.Contains(t, []string{"SENDING", "SENT"}, waitsFor[name], name)
	}
}

func TestRemindersAreCancelledAndFallDueWhileTheBridgeIsStuck(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		plan := Plan{Seed: seed, Planned: Coverage{}, drawn: slices.Index(groups, ticketQueue)}
		s := plan.Next()
		from, to := s.Faults[0].After, s.Faults[0].After+s.Faults[0].Lasts
		judged := 0
		for _, b := range s.Customers {
			if b.Reminder == 0 || len(b.Then) == 0 || b.Then[0].Do != runner.Cancel {
				continue
			}
			cancelled, due := b.At+b.Then[0].After, b.At+b.Reminder
			isStored := b.At < from || len(b.Then)%2 == 0
			if isStored && cancelled > from && (due-cancelled).D() > 5*time.Second && due < to {
				judged++
			}
		}
		require.Positive(t, judged, "seed %d", seed)
	}
}

func TestOnlyAGroupThatNeedsTheSweeperHasIt(t *testing.T) {
	t.Parallel()
	plan := Plan{Planned: Coverage{}}
	for _, s := range plan.everyGroup() {
		require.Equal(t, s.Faults.Needs(faults.NeedsDesk|faults.NeedsSweeper), !s.NoSweeper, s.String())
	}
}

func TestShrinkingDropsThresholdsThatDoNotMatter(t *testing.T) {
	t.Parallel()
	lost := found(verify.Fail, "nothing-lost")
	s := Search{Dir: t.TempDir(), execute: func(_ context.Context, s runner.Schedule, _ string, _ func()) (summary.Scenario, error) {
		if len(s.Timers) > 0 {
			return lost, nil
		}
		return summary.Scenario{Verdict: verify.Pass}, nil
	}}
	plan := Plan{Planned: Coverage{}}
	first := plan.Next()
	require.NotEmpty(t, first.BatchSizes)
	last, err := s.Shrink(t.Context(), &Found{Result: lost, Schedule: first}, time.Hour, func(string) {})
	require.NoError(t, err)
	require.Equal(t, first.Timers, last.Schedule.Timers)
	require.Empty(t, last.Schedule.BatchSizes)
}
