package scenarios

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/targets"
)

func TestAnUpgradeNeedsAnEmailInEveryState(t *testing.T) {
	t.Parallel()
	all := map[string]string{}
	for _, state := range []string{"pending", "sending", "sent", "failed", "unknown", "dead", "cancelled", "expired"} {
		all["ticket:"+state] = state
	}
	_, err := countEveryState(all)
	require.NoError(t, err)
	for key, state := range all {
		others := maps.Clone(all)
		delete(others, key)
		_, err := countEveryState(others)
		require.Error(t, err, state)
	}
}

func TestEachReleaseIsUpgraded(t *testing.T) {
	t.Parallel()
	for _, release := range targets.Releases() {
		chosen, err := Select(All(Draw{}), []string{"upgrade/at-most-once-from-" + release})
		require.NoError(t, err)
		require.Equal(t, []runner.Variant{{Policy: "at-most-once", Release: release}}, chosen[0].Variants)
	}
	require.ErrorContains(t, upgrade().Unavailable(t.Context(), runner.Variant{Release: "0000000"}), "0000000")
}

func TestOnlyTheLastReleaseRunsBesideTodays(t *testing.T) {
	t.Parallel()
	s := upgrade()
	for _, v := range s.Variants {
		isLast := v.Release == targets.LastRelease()
		require.Equal(t, isLast, slices.Contains(s.For(v, 1).FaultNames, faultMigrated), v.Name())
		require.Equal(t, isLast, slices.Contains(s.For(v, 1).FaultNames, "notifyd-rolled-back"), v.Name())
		require.Equal(t, !isLast, slices.Contains(s.For(v, 1).FaultNames, faultAllReplaced), v.Name())
	}
}
