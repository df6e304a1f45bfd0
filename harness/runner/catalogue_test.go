package runner_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/infra"
	"mailproof/harness/runner"
	"mailproof/harness/targets/settings"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/docgen"
	"mailproof/internal/freememory"
	"mailproof/scenarios"
)

// The tests of this file hold the catalogue's scenarios to rules that only this package knows.

func fromCatalogue(t *testing.T, name string) runner.Scenario {
	t.Helper()
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), []string{name})
	require.NoError(t, err)
	return chosen[0]
}

func TestTheGateRunsTheVariantsOfAScenarioOneAfterAnother(t *testing.T) {
	s := runner.Finding(verify.Pass, verify.Invalid, verify.Pass)
	s.Variants = []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce()}
	sum, _ := runner.RunAll(t, t.TempDir(), nil, scenarios.GateScenarios([]runner.Scenario{s}, []scenarios.Criterion{{Scenario: s.Name}})...)
	require.Equal(t, verify.Invalid, sum.Verdict, "without company, there is no second try")
}

func TestTheWholeFloodSetsOnlyAddressesNamesCredentialsTheTransportAndThePolicies(t *testing.T) {
	t.Parallel()
	always := []string{
		"BOOKINGD_HTTP_ADDR", "BOOKINGD_KAFKA_TOPIC", "BOOKINGD_MAIL_EVENTS_GROUP", "BOOKINGD_MAIL_EVENTS_TOPIC",
		"NOTIFYD_HTTP_ADDR", "NOTIFYD_KAFKA_GROUP", "NOTIFYD_KAFKA_TOPIC", "NOTIFYD_MAIL_EVENTS_TOPIC",
		"NOTIFYD_MARKETING_POLICY", "NOTIFYD_TICKET_POLICY", "NOTIFYD_WEBHOOK_ADDR",
		"BOOKINGD_HTTP_AUTH", "NOTIFYD_HTTP_AUTH", "NOTIFYD_MAIL_FROM", "NOTIFYD_UNSUBSCRIBE_URL",
	}
	for v, own := range map[runner.Variant][]string{
		runner.AtMostOnce():     {"NOTIFYD_SMTP_ADDR"},
		runner.IdempotentHTTP(): {"NOTIFYD_TRANSPORT", "NOTIFYD_RESEND_URL", "NOTIFYD_RESEND_API_KEY"},
	} {
		env := runner.VariablesOf(t, fromCatalogue(t, "whole-flood"), v)
		require.ElementsMatch(t, slices.Concat(always, own), slices.Collect(maps.Keys(env)))
		require.Equal(t, v.Policy, env["NOTIFYD_MARKETING_POLICY"])
	}
}

func TestDocsListTheSettingsOfTheGate(t *testing.T) {
	t.Parallel()
	users := map[evidence.Setting][]string{} // the criteria
	for _, c := range scenarios.Criteria() {
		for _, s := range scenarios.GateScenarios(scenarios.All(scenarios.Draw{RealDelays: true}), []scenarios.Criterion{c}) {
			for _, v := range s.Variants {
				for _, setting := range settings.Changed(runner.VariablesOf(t, s, v)) {
					users[setting] = slices.Compact(append(users[setting], c.ID))
				}
			}
		}
	}
	byName := func(a, b evidence.Setting) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value))
	}
	table := docgen.Header("variable", "default", "value", "in a variant of")
	for _, s := range slices.SortedFunc(maps.Keys(users), byName) {
		table += fmt.Sprintf("| `%s` | %s | %s | %s |\n", s.Name, s.Default, strings.ReplaceAll(s.Value, ",", ", "), strings.Join(users[s], ", "))
	}
	docgen.Block(t, "../../docs/harness/gate.md", "settings", table)
}

type containerLauncher struct{ runner.Launcher }

func (containerLauncher) Versions() infra.Versions { return infra.Versions{Provider: "containers"} }

func TestRecoveryIsSkippedInContainers(t *testing.T) {
	t.Parallel()
	why := runner.WhyUnavailable(t.Context(), fromCatalogue(t, "recovery"), containerLauncher{})
	require.ErrorContains(t, why, "pg_dump")
	result := runner.Skipped(why)
	result.Name = "recovery"
	require.True(t, scenarios.NewEvaluator().WasSkipped(result, t.TempDir()+"/none"))
}

// Otherwise the sweeper recovers emails that only wait in a consumer's window.
func TestGraceOutlivesTheWindowOfAConsumer(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios.All(scenarios.Draw{}) {
		system := s.Sample().System
		if system.SweepGrace < system.SendDeadline {
			continue // its sweeper is to be early
		}
		window := time.Duration(cmp.Or(system.TicketPrefetch(), 10)) * system.SendDeadline
		require.GreaterOrEqual(t, system.SweepGrace, window, s.Name)
	}
}

func TestAVariantThatCannotRunIsSkippedWithItsReason(t *testing.T) {
	s, dir := runner.Named("old", 20), t.TempDir()
	s.Name = "upgrade"
	s.Unavailable = func(context.Context, runner.Variant) error { return errors.New("no history") }
	sum, _ := runner.RunAll(t, dir, nil, s)
	require.Equal(t, verify.SkippedRun, sum.Verdict)
	require.Equal(t, "no history", sum.Scenarios[0].Findings[0].Text)
	require.Equal(t, verify.SkippedRun, scenarios.NewEvaluator().EvaluateVariantAgain(dir, sum.Scenarios[0]).Verdict)
}

func TestDefaultPoliciesPromiseOneCopyOnlyWithTheDefaultTimers(t *testing.T) {
	t.Parallel()
	drawn := fromCatalogue(t, "whole-flood").For(runner.DefaultPolicies(), 7)
	require.Contains(t, drawn.Checks, scenariocheck.ExactlyOnce)
	require.NotContains(t, drawn.System.Env, runner.MarketingPolicy)

	drawn.Schedule.Checks = nil // so that only those remain which any such schedule gets
	require.Contains(t, drawn.Schedule.AllChecks(), scenariocheck.ExactlyOnce)
	shortTimers := *drawn.Schedule
	shortTimers.DefaultSettings = false
	require.NotContains(t, shortTimers.AllChecks(), scenariocheck.ExactlyOnce)
	earlierVariant := *drawn.Schedule
	earlierVariant.Variant = runner.AtLeastOnce().Name()
	require.NotContains(t, earlierVariant.AllChecks(), scenariocheck.ExactlyOnce)
}

func TestAScheduleThatCannotFitIntoMemoryIsRefused(t *testing.T) {
	t.Parallel()
	free := freememory.Amount{Bytes: 4e9, Of: "the cgroup /ci"}
	for name, c := range map[string]struct {
		runner.Schedule
		fits bool
	}{
		"the combined test":           {fromCatalogue(t, "whole-flood").Schedule(runner.AtMostOnce(), 1), true},
		"a whole campaign":            {runner.Schedule{Marketing: 170_000, WholeCampaign: true}, false},
		"the same campaign, stopped":  {runner.Schedule{Marketing: 170_000}, true},
		"the largest campaign":        {runner.Schedule{Marketing: runner.MostMarketing}, false},
		"customers":                   {runner.Schedule{Generated: &runner.GeneratedCustomers{Count: runner.MaxCustomers}}, false},
		"customers without any count": {runner.Schedule{WholeCampaign: true, Generated: &runner.GeneratedCustomers{PerSecond: 1000}}, false},
	} {
		require.Equal(t, c.fits, c.MemoryProblem(free) == nil, name)
	}
	err := runner.Schedule{Marketing: runner.MostMarketing, WholeCampaign: true}.MemoryProblem(free)
	require.ErrorContains(t, err, "23.0 GB of memory, and the cgroup /ci has 4.0 GB available; lower marketing (1000000 emails, 22 kB each)")
}

func TestOnlyAScheduleWithThresholdsLeavesTheReleaseBuild(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios.All(scenarios.Draw{}) {
		for _, v := range s.Variants {
			setup := s.For(v, 1)
			lowersConstants := slices.ContainsFunc(setup.FaultNames, func(name string) bool {
				k, _ := faults.Find(faults.InSchedules, name)
				return len(k.Constants) > 0
			})
			require.Equal(t, lowersConstants, setup.System.Env[runner.Failpoints] != "", s.Name)
			require.False(t, setup.System.HasShortTimers(), s.Name)
		}
	}
}
