package scenarios

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify/scenariocheck"
)

func TestScenariosTakeTheirFaultsFromTheCatalogue(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, s := range All(Draw{}) {
		for _, name := range faultNamesOf(s) {
			used[name] = true
			if _, ok := faults.Find(faults.BuiltIn, name); !ok {
				// Crash points and experiments are lists of their own, and state their harm themselves.
				require.True(t, strings.HasPrefix(name, crashPrefix) || s.Name == experimentsName, "%s of %s is not in the catalogue", name, s.Name)
			}
		}
	}
	for _, k := range faults.Kinds(faults.InScenarios) {
		require.True(t, used[k.Name], "no scenario has %s", k.Name)
	}
}

func TestScenariosAreWellFormed(t *testing.T) {
	t.Parallel()
	for _, real := range []bool{false, true} {
		seen := map[string]bool{}
		for _, s := range All(Draw{RealDelays: real}) {
			require.False(t, seen[s.Name], "%s stands twice", s.Name)
			seen[s.Name] = true
			require.NotEqual(t, s.Schedule == nil, s.Setup == nil, "%s needs one of Schedule and Setup", s.Name)
			require.NotZero(t, s.Expect, s.Name)
			if strings.HasPrefix(s.Name, "schedule-") {
				continue // as the search has drawn it
			}
			for _, v := range s.Variants {
				setup := s.For(v, 1)
				require.GreaterOrEqual(t, setup.Minimums.Confirmed, leastConfirmed(s, setup), s.Name)
				if !setup.Load.UntilFaultsEnd { // else they come until the minimum is reached
					require.GreaterOrEqual(t, customersOf(t, s, setup), setup.Minimums.Confirmed, s.Name)
				}
				names := setup.FaultNames
				if setup.Schedule != nil { // whose campaign is no entry of its faults
					names = slices.DeleteFunc(names, func(name string) bool { return name == faults.FloodName })
				}
				require.GreaterOrEqual(t, setup.Minimums.Faults, len(names), "%s: at least one of each", s.Name)
				require.Greater(t, setup.System.Lease, setup.System.SendDeadline, s.Name)
				require.Len(t, setup.System.RetryDelays, setup.System.MaxAttempts-1, "%s: N attempts have N-1 delays between them", s.Name)
			}
		}
	}
}

// leastConfirmed is the lowest minimum that a scenario may have.
func leastConfirmed(s runner.Scenario, setup runner.Setup) int {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(s.Name, prefix) }
	switch {
	case slices.ContainsFunc([]string{"crash-", "failover-", "handover", "recovery"}, hasPrefix):
		return setup.Load.Baseline // few emails at each of many places: what counts is that each was struck
	case strings.Contains(s.Name, limitsName):
		return scenariocheck.FloodSamples // the limit allows five tickets a second at most
	case s.Name == cancelInOutage().Name:
		return outageCustomers // a single email decides, and no P95
	case setup.Schedule != nil && len(setup.Schedule.Notifications) > 0, s.Name == reconcilePostfixLog().Name:
		return 1 // a schedule as the search runs it
	}
	return 300 // 15 emails lie above a P95, 100 are every third
}

func customersOf(t *testing.T, s runner.Scenario, setup runner.Setup) int {
	plan := mustPlan(t, 1, s.Name, setup.Load)
	if setup.Adjust != nil {
		setup.Adjust(&plan, runner.NewRand(1, s.Name, "adjust"))
	}
	ids := map[string]bool{}
	for _, b := range slices.Concat(plan.Baseline, plan.DuringFaults) {
		require.False(t, ids[b.ID], "%s: two customers have the id %s", s.Name, b.ID)
		ids[b.ID] = true
	}
	return len(ids)
}

// faultNamesOf returns the faults of all variants under one seed.
func faultNamesOf(s runner.Scenario) (names []string) {
	for _, v := range s.Variants {
		names = append(names, s.For(v, 1).FaultNames...)
	}
	return names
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
	require.Len(t, cells(), 93+3*len(targets.Releases())+len(handoverCases())+len(cancelInOutage().Variants), "without those on demand")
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

func TestDisablingAFaultThatDoesNotExistIsRefused(t *testing.T) {
	r := runner.Runner{DisabledFaults: []string{"lose-25"}}
	err := r.CheckDisabledFaults(All(Draw{}))
	require.ErrorContains(t, err, "lose-25")
	require.ErrorContains(t, err, "lose-250")
	r.DisabledFaults = []string{"lose-250"}
	require.NoError(t, r.CheckDisabledFaults(All(Draw{})))
}

func TestMakeChaosRunsEachSpecifiedScenarioAndNoVariantThatTheGroupsRepeat(t *testing.T) {
	t.Parallel()
	chosen, err := Select(All(Draw{}), ShortOf(1))
	require.NoError(t, err)
	variants := map[string][]string{}
	for _, s := range chosen {
		variants[s.Name] = policies(s)
	}
	for _, name := range []string{"duplicate-events", "smtp-rejects-all", "permanent-errors", "queue-leader-lost", "dlq-replay"} {
		require.NotEmpty(t, variants[name], name)
	}
	require.Equal(t, []string{"at-least-once"}, variants["kill-mid-send"])
	require.Equal(t, []string{"idempotent-http"}, variants[idempotentAPIName])
}

func TestAMistypedScenarioGetsTheNearestNames(t *testing.T) {
	t.Parallel()
	all := All(Draw{})
	for given, want := range map[string]string{
		"kill-mid-sent": `"kill-mid-send"?`, "reply-lost/at-most-once": `"lost-reply"`, "flood": `"whole-flood"`, "../mine.json": "--schedule", "zzz": "--list",
	} {
		_, err := Select(all, []string{given})
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "dlq-replay")
	}
}

func TestSchedulesAreDrawnFromTheSeedAndRunFromTheirFiles(t *testing.T) {
	t.Parallel()
	for _, s := range All(Draw{}) {
		if s.Schedule == nil {
			continue
		}
		for _, v := range s.Variants {
			schedule := s.Schedule(v, 7)
			require.Equal(t, schedule, s.Schedule(v, 7), s.Name)
			require.Empty(t, schedule.Warnings(), s.Name)
			require.Equal(t, schedule.Faults.Exclusive(), s.Exclusive, "%s: it must be exclusive if it stops a server", s.Name)

			dir := t.TempDir()
			require.NoError(t, s.For(v, 7).SaveSchedule(dir))
			saved, err := runner.LoadSchedule(filepath.Join(dir, runner.ScheduleFile))
			require.NoError(t, err, s.Name)
			require.Equal(t, schedule, saved, s.Name)
		}
	}
}
