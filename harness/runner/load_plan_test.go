package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

func TestPlanDependsOnSeedScenarioAndLoadAlone(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		load := Load{
			Baseline:  rapid.IntRange(0, 50).Draw(t, "baseline"),
			Bookings:  rapid.IntRange(0, 300).Draw(t, "bookings"),
			PerSecond: rapid.Float64Range(1, 500).Draw(t, "rate"),
		}
		plan := mustPlan(t, seed, "lost-reply", load)
		require.Equal(t, plan, mustPlan(t, seed, "lost-reply", load))
		all := append(slices.Clone(plan.Baseline), plan.DuringFaults...)
		require.Len(t, all, load.Baseline+load.Bookings)
		seen := map[string]bool{}
		for _, b := range all {
			require.False(t, seen[b.ID] || seen[b.Recipient], "an email has a booking and a recipient of its own")
			seen[b.ID], seen[b.Recipient] = true, true
		}
		require.True(t, slices.IsSortedFunc(plan.DuringFaults, func(a, b Booking) int { return int(a.At - b.At) }))
		if len(all) > 0 {
			require.NotEqual(t, plan, mustPlan(t, seed+1, "lost-reply", load))
			require.NotEqual(t, plan, mustPlan(t, seed, "duplicate-events", load))
		}
	})
}

func mustPlan(t require.TestingT, seed uint64, scenario string, l Load) Plan {
	plan, err := drawPlan(seed, scenario, l)
	require.NoError(t, err)
	return plan
}

func TestCancelsLeaveTheRestOfThePlanAlone(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		load := Load{Baseline: 10, Bookings: rapid.IntRange(0, 200).Draw(t, "bookings"), PerSecond: 50}
		plain := mustPlan(t, seed, "marketing-flood", load)
		load.Cancels = rapid.IntRange(0, 250).Draw(t, "cancels")
		plan := mustPlan(t, seed, "marketing-flood", load)
		cancelled := 0
		for i := range plan.DuringFaults {
			if then := plan.DuringFaults[i].Then; then != nil {
				cancelled++
				require.Equal(t, Cancel, then[0].Do)
				require.LessOrEqual(t, then[0].After.D(), cancelWithin)
				plan.DuringFaults[i].Then = nil
			}
		}
		require.Equal(t, min(load.Cancels, load.Bookings), cancelled)
		require.Equal(t, plain, plan)
	})
}

func TestOperationsOfAPlan(t *testing.T) {
	t.Parallel()
	require.Equal(t, 7, Plan{Baseline: make([]Booking, 1), DuringFaults: []Booking{
		{}, {Then: []Step{{Do: Cancel}, {Do: Cancel}, {Do: Ask}, {Do: CancelAgain}, {Do: Reopen}, {Do: Cancel}}},
	}}.operations())
}

func TestPlanWithoutARateIsRefused(t *testing.T) {
	t.Parallel()
	_, err := drawPlan(1, "marketing-flood", Load{Bookings: 1})
	require.ErrorContains(t, err, "the rate must be above zero")
}

func TestRateOfAPlanIsTheOneAskedFor(t *testing.T) {
	t.Parallel()
	plan := mustPlan(t, 1, "lost-reply", Load{Bookings: 5000, PerSecond: 100})
	require.InDelta(t, 50, plan.DuringFaults[len(plan.DuringFaults)-1].At.D().Seconds(), 3)
	require.Empty(t, plan.Baseline)
}

func TestFaultsAreDrawnFromTheSeed(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		who := recipients(mustPlan(t, seed, "lost-reply", Load{Bookings: 100, PerSecond: 100}).DuringFaults)
		losses := faults.DrawLosses(rng(seed, "lost-reply", "lose-250"), who, 0.2, faults.OverSMTP())
		require.Equal(t, losses, faults.DrawLosses(rng(seed, "lost-reply", "lose-250"), who, 0.2, faults.OverSMTP()))
		require.Len(t, losses, 20)
		require.Equal(t, drawKills(rng(seed, "kill-mid-send", "kills")), drawKills(rng(seed, "kill-mid-send", "kills")))
		require.Equal(t,
			drawGaps(rng(seed, "kill-mid-send", "g"), 5, time.Second, 2*time.Second),
			drawGaps(rng(seed, "kill-mid-send", "g"), 5, time.Second, 2*time.Second))
	})
}

func TestKillsCoverEveryStageAtLeastTwentyTimes(t *testing.T) {
	t.Parallel()
	kills := drawKills(rng(1, "kill-mid-send", "kills"))
	require.GreaterOrEqual(t, len(kills), 20)
	stages := map[string]int{}
	for _, s := range kills {
		stages[s.String()]++
	}
	require.Len(t, stages, 10)
	for stage, n := range stages {
		require.GreaterOrEqual(t, n, 2, stage)
	}
}

// A fault may wait for the next email, so a slow machine must not run out of bookings.
func TestBookingsOutlastTheFaults(t *testing.T) {
	t.Parallel()
	load := Load{Bookings: 100, PerSecond: 2, Cancels: 10}
	fixed := mustPlan(t, 1, "upgrade", load).DuringFaults
	load.UntilFaultsEnd = true
	bookings := mustPlan(t, 1, "upgrade", load).DuringFaults
	require.InEpsilon(t, maxLoad.Seconds(), bookings[len(bookings)-1].At.D().Seconds(), 0.1)
	require.Equal(t, fixed, bookings[:len(fixed)], "a seed keeps its first customers")
}

func TestScenariosAreWellFormed(t *testing.T) {
	t.Parallel()
	for _, real := range []bool{false, true} {
		seen := map[string]bool{}
		for _, s := range All(Draw{RealDelays: real}) {
			require.False(t, seen[s.Name], "%s stands twice", s.Name)
			seen[s.Name] = true
			if strings.HasPrefix(s.Name, "schedule-") || s.Name == reconcilePostfixLog().Name {
				continue // a schedule with a list of customers, as the search runs it
			}
			customers := s.Load.Baseline + s.Load.Bookings
			if s.Name == wholeFloodName { // its schedule has them
				s = s.of(s.Variants[0], 1)
				s.FaultNames = slices.DeleteFunc(s.FaultNames, func(name string) bool { return name == faultFlood })
				var plan Plan
				s.Adjust(&plan, nil)
				customers = len(plan.DuringFaults)
			}
			require.GreaterOrEqual(t, customers, s.Minimums.Confirmed, s.Name)
			if s.FaultsOf == nil {
				least := 300 // 15 emails lie above a p95, 100 are every third
				if strings.Contains(s.Name, limitsName) {
					least = floodSamples // the limit allows five tickets a second at most
				}
				if s.Name == cancelInOutage().Name {
					least = outageCustomers // a single email decides, and no p95
				}
				require.GreaterOrEqual(t, s.Minimums.Confirmed, least, s.Name)
				require.GreaterOrEqual(t, s.Minimums.Faults, len(s.FaultNames), "%s: at least one of each", s.Name)
			} else {
				// Few emails at each of many places: what counts is that each was struck.
				require.GreaterOrEqual(t, s.Minimums.Confirmed, s.Load.Baseline, s.Name)
			}
			require.Greater(t, s.System.Lease, s.System.SendDeadline, s.Name)
			require.NotZero(t, s.Expect, s.Name)
			require.Len(t, s.System.RetryDelays, s.System.MaxAttempts-1, "%s: N attempts have N-1 delays between them", s.Name)
		}
	}
}

func TestSelect(t *testing.T) {
	t.Parallel()
	all := All(Draw{})
	cells := func(names ...string) []string {
		chosen, err := Select(all, names)
		require.NoError(t, err)
		var got []string
		for _, s := range chosen {
			for _, v := range s.Variants {
				got = append(got, s.Name+"/"+v.Name())
			}
		}
		return got
	}
	require.Len(t, cells(), 83+3*len(targets.Releases())+len(handoverCases())+len(cancelInOutage().Variants), "without those on demand")
	require.Equal(t, []string{"kill-mid-send/at-least-once", "kill-mid-send/at-most-once"}, cells("kill-mid-send"))
	require.Equal(t, []string{"kill-mid-send/at-most-once"}, cells("kill-mid-send/at-most-once"))
	require.Equal(t, []string{"lost-reply/idempotent-http"}, cells("lost-reply/idempotent-http"))
	require.Equal(t, []string{"lost-reply/at-least-once", "kill-mid-send/at-most-once"}, cells("kill-mid-send/at-most-once", "lost-reply/at-least-once"))
	require.Equal(t, []string{"kill-mid-send/at-least-once", "kill-mid-send/at-most-once"}, cells("kill-mid-send", "kill-mid-send/at-most-once"), "the whole outweighs a part of it")
	require.Equal(t, []string{"mono-kill-mid-send/at-most-once"}, cells(OnMonolith([]string{"t6.2/at-most-once"})...))
	require.Len(t, cells(OnMonolith(nil)...), 14)
	_, err := Select(all, []string{"t6.9"})
	require.ErrorContains(t, err, `"t6.9"`)
	require.ErrorContains(t, err, "--list")
	_, err = Select(all, []string{"duplicate-events/at-most-once"})
	require.ErrorContains(t, err, "at-least-once")
}
