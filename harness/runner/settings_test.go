package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/harness/targets/settings"
	"mailproof/internal/docgen"
)

// variablesOf returns what a run of the variant sets in the services, but for the addresses of their servers.
func variablesOf(t *testing.T, s Scenario, v Variant) map[string]string {
	t.Helper()
	c := &variantInfra{spec: EnvSpec{Variant: v, System: s.of(v, 7).System, Dir: t.TempDir()}, unwatch: func() {}}
	cfg, err := newLauncher(InfraConfig{}).configure(c, "test", targets.Binaries{})
	require.NoError(t, err)
	require.NoError(t, c.close(t.Context()))
	env := cfg.Variables()
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	return env
}

func TestTheWholeFloodSetsOnlyAddressesNamesCredentialsTheTransportAndThePolicies(t *testing.T) {
	t.Parallel()
	always := []string{
		"BOOKINGD_HTTP_ADDR", "BOOKINGD_KAFKA_TOPIC", "BOOKINGD_MAIL_EVENTS_GROUP", "BOOKINGD_MAIL_EVENTS_TOPIC",
		"NOTIFYD_HTTP_ADDR", "NOTIFYD_KAFKA_GROUP", "NOTIFYD_KAFKA_TOPIC", "NOTIFYD_MAIL_EVENTS_TOPIC",
		"NOTIFYD_MARKETING_POLICY", "NOTIFYD_TICKET_POLICY", "NOTIFYD_WEBHOOK_ADDR",
		"BOOKINGD_HTTP_AUTH", "NOTIFYD_HTTP_AUTH", "NOTIFYD_MAIL_FROM", "NOTIFYD_UNSUBSCRIBE_URL",
	}
	for v, own := range map[Variant][]string{
		atMostOnce():     {"NOTIFYD_SMTP_ADDR"},
		idempotentHTTP(): {"NOTIFYD_TRANSPORT", "NOTIFYD_RESEND_URL", "NOTIFYD_RESEND_API_KEY"},
	} {
		env := variablesOf(t, wholeFlood(), v)
		require.ElementsMatch(t, slices.Concat(always, own), slices.Collect(maps.Keys(env)))
		require.Equal(t, v.Policy, env["NOTIFYD_MARKETING_POLICY"])
	}
}

// The checks take the lease, the deadlines and the delays from these fields.
func TestTheChecksKnowTheRealDefaults(t *testing.T) {
	t.Parallel()
	system := notifydDefaults()
	for _, name := range append([]string{"SWEEPER_GRACE"}, retryVariables...) {
		delete(system.Env, "NOTIFYD_"+name)
	}
	env := variablesOf(t, Scenario{System: system}, atLeastOnce())
	require.Contains(t, env, "NOTIFYD_LEASE")
	require.Empty(t, settings.Changed(env))
}

func TestDocsListTheSettingsOfTheGate(t *testing.T) {
	t.Parallel()
	users := map[evidence.Setting][]string{} // the criteria
	for _, c := range Criteria() {
		for _, s := range GateScenarios(All(Draw{RealDelays: true}), []Criterion{c}) {
			for _, v := range s.Variants {
				for _, setting := range settings.Changed(variablesOf(t, s, v)) {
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
	docgen.Block(t, "../docs/harness/gate.md", "settings", table)
}
