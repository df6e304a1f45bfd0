package runner

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/targets"
	"mailproof/harness/targets/settings"
)

// variablesOf returns what a run of the variant sets in the services, but for the addresses of their servers.
func variablesOf(t *testing.T, s Scenario, v Variant) map[string]string {
	t.Helper()
	c := &variantInfra{spec: EnvSpec{Variant: v, System: s.For(v, 7).System, Dir: t.TempDir()}, unwatch: func() {}}
	cfg, err := newLauncher(InfraConfig{}).configure(c, "test", targets.Binaries{})
	require.NoError(t, err)
	require.NoError(t, c.close(t.Context()))
	env := cfg.Variables()
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	return env
}

// The checks take the lease, the deadlines and the delays from these fields.
func TestTheChecksKnowTheRealDefaults(t *testing.T) {
	t.Parallel()
	system := NotifydDefaults()
	for _, name := range append([]string{"SWEEPER_GRACE"}, retryVariables...) {
		delete(system.Env, "NOTIFYD_"+name)
	}
	env := variablesOf(t, scenarioOf(Setup{System: system}), AtLeastOnce())
	require.Contains(t, env, "NOTIFYD_LEASE")
	require.Empty(t, settings.Changed(env))
}
