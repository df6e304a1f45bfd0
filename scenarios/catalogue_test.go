package scenarios

import (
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
		for _, name := range s.FaultNames {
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
			if strings.HasPrefix(s.Name, "schedule-") || s.Name == reconcilePostfixLog().Name {
				continue // a schedule with a list of customers, as the search runs it
			}
			customers := s.Load.Baseline + s.Load.Bookings
			if s.Name == wholeFloodName || s.Name == idempotentAPIName { // its schedule has them
				s = s.For(s.Variants[0], 1)
				s.FaultNames = slices.DeleteFunc(s.FaultNames, func(name string) bool { return name == faults.FloodName })
				var plan runner.Plan
				s.Adjust(&plan, nil)
				customers = len(plan.DuringFaults)
			}
			require.GreaterOrEqual(t, customers, s.Minimums.Confirmed, s.Name)
			if s.FaultsOf == nil {
				least := 300 // 15 emails lie above a P95, 100 are every third
				if strings.Contains(s.Name, limitsName) {
					least = scenariocheck.FloodSamples // the limit allows five tickets a second at most
				}
				if s.Name == cancelInOutage().Name {
					least = outageCustomers // a single email decides, and no P95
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
	require.Len(t, cells(), 91+3*len(targets.Releases())+len(handoverCases())+len(cancelInOutage().Variants), "without those on demand")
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
