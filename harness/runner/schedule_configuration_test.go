package runner

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets/settings"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/docgen"
)

func TestASavedScheduleGivesItsConfigurationToTheServicesAndTheChecks(t *testing.T) {
	t.Parallel()
	for _, defaultSettings := range []bool{false, true} {
		s := oneCustomer()
		s.DefaultSettings = defaultSettings
		s.Attempts = 2
		s.Settings = []string{"stated-rate", MarketingAtLeastOnce}
		body, err := json.Marshal(s)
		require.NoError(t, err)
		s, err = ParseSchedule("saved.json", body)
		require.NoError(t, err)
		require.Empty(t, s.Warnings())
		scenario, err := s.Scenario("schedule")
		require.NoError(t, err)
		require.Equal(t, 2, scenario.Sample().System.MaxAttempts)
		require.NotContains(t, scenario.Sample().System.Env, "NOTIFYD_MAX_ATTEMPTS", "it would replace the schedule's number")
		require.Equal(t, "1000", scenario.Sample().System.Env["NOTIFYD_PROVIDER_RATE"])
		run := variantRun{setup: scenario.Sample(), runner: &Runner{}}
		require.Equal(t, 2, run.meta().MaxAttempts)
		require.Equal(t, "at-least-once", run.meta().Params[evidence.ParamMarketingPolicy])
	}
}

func TestAScheduleWithoutAConfigurationHasFourAttemptsAndNoSetting(t *testing.T) {
	t.Parallel()
	system := oneCustomer().system()
	require.Equal(t, 4, system.MaxAttempts)
	require.Empty(t, system.Env)
}

func TestOnlyWithAllAttemptsMustEveryEmailArrive(t *testing.T) {
	t.Parallel()
	s := oneCustomer()
	s.Variant = "at-most-once"
	s.Reconcile = ByPostfixLog
	s.Attempts = 4
	require.Contains(t, s.checks(), scenariocheck.ExactlyOnce)
	s.Attempts = 1
	require.NotContains(t, s.checks(), scenariocheck.ExactlyOnce)
}

func TestAWrongConfigurationIsRefused(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]string{
		"attempts is 101, and must be from 1 to 100": `"attempts": 101`,
		"with default_settings must be from 1 to 4":  `"attempts": 5, "default_settings": true`,
		"attempts is -1":                                      `"attempts": -1`,
		`settings has no "debug-logs"`:                        `"settings": ["debug-logs"]`,
		`settings has no "daily-limits"`:                      `"settings": ["daily-limits"], "monolith": true`,
		"whole_campaign and behind_marketing exclude":         `"attempts": 1, "whole_campaign": true`,
		"rejected-550 cannot run with shared_addresses":       `"shared_addresses": true, "faults": [{"name": "rejected-550"}]`,
		"fault 1 (reply-lost): only kafka-unreachable, postg": `"faults": [{"name": "reply-lost", "delay": "1s"}]`,
	} {
		_, err := LoadSchedule(scheduleFile(t, `{"variant": "at-least-once", "customers": {"count": 8, "per_second": 8}, `+fields+`}`))
		require.ErrorContains(t, err, want)
	}
}

func TestTheMailAPITakesNoMarketingAtLeastOnce(t *testing.T) {
	t.Parallel()
	s := oneCustomer()
	s.Variant = "idempotent-http"
	s.Settings = []string{MarketingAtLeastOnce}
	require.ErrorContains(t, s.problem(), "needs an SMTP variant")
}

func TestGeneratedCustomersShareAddresses(t *testing.T) {
	t.Parallel()
	s, err := LoadSchedule(scheduleFile(t, `{"variant": "at-least-once", "customers": {"count": 40, "per_second": 8}, "shared_addresses": true}`))
	require.NoError(t, err)
	addresses := func(s Schedule) []string {
		return slices.Compact(slices.Sorted(slices.Values(Plan{DuringFaults: s.Customers}.recipients())))
	}
	s = s.WithSeed(1)
	require.NoError(t, s.problem())
	require.Len(t, addresses(s.WithOwnAddresses()), 40)
	require.Len(t, addresses(s), 30)
}

func TestASlowLinkIsRecordedAsSlow(t *testing.T) {
	t.Parallel()
	kind := scheduledKind("kafka-unreachable")
	site := faults.Site{Proxies: &faults.Proxies{}}
	require.Equal(t, evidence.Slow, kind.Outage(site, faults.Params{Delay: time.Second}).Harm.Effect)
	require.Equal(t, evidence.Stalled, kind.Outage(site, faults.Params{}).Harm.Effect)
}

func TestTheServicesReadEachSetting(t *testing.T) {
	t.Parallel()
	for _, setting := range slices.Concat(Settings(false), Settings(true)) {
		require.Subset(t, settings.Names("notifyd", "bookingd", "monolithd"), slices.Collect(maps.Keys(setting.variables)))
	}
}

func TestDocsListTheSettingsOfASchedule(t *testing.T) {
	t.Parallel()
	variables := map[string][]string{}
	for _, setting := range slices.Concat(Settings(false), Settings(true)) {
		for _, name := range slices.Sorted(maps.Keys(setting.variables)) {
			variables[setting.Name] = append(variables[setting.Name], docgen.Code(name+"="+setting.variables[name]))
		}
	}
	table := docgen.Header("name", "effect", "variables")
	for _, setting := range Settings(false) {
		table += docgen.Row(docgen.Code(setting.Name), setting.text, strings.Join(variables[setting.Name], ", "))
	}
	docgen.Block(t, "../../docs/harness/write-a-scenario.md", "settings", table)
}
