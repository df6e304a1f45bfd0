package runner

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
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
	plan, err := DrawPlan(seed, scenario, l)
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
	_, err := DrawPlan(1, "marketing-flood", Load{Bookings: 1})
	require.ErrorContains(t, err, "the rate must be above zero")
}

func TestRateOfAPlanIsTheOneAskedFor(t *testing.T) {
	t.Parallel()
	plan := mustPlan(t, 1, "lost-reply", Load{Bookings: 5000, PerSecond: 100})
	require.InDelta(t, 50, plan.DuringFaults[len(plan.DuringFaults)-1].At.D().Seconds(), 3)
	require.Empty(t, plan.Baseline)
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
