package scenarios

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Otherwise the sweeper recovers emails that only wait in a consumer's window.
func TestGraceOutlivesTheWindowOfAConsumer(t *testing.T) {
	t.Parallel()
	for _, s := range All(Draw{}) {
		if s.System.SweepGrace < s.System.SendDeadline {
			continue // its sweeper is to be early
		}
		window := time.Duration(cmp.Or(s.System.ticketPrefetch(), 10)) * s.System.SendDeadline
		require.GreaterOrEqual(t, s.System.SweepGrace, window, s.Name)
	}
}

// On full cores a send can outlast a short deadline, which makes the run invalid.
func TestScenariosOfRefusalsHaveTheDefaultDeadlineAndLease(t *testing.T) {
	t.Parallel()
	defaults := notifydDefaults()
	for _, s := range []Scenario{smtpRejectsAll(Draw{}), smtpRejectsAll(Draw{RealDelays: true}), permanentErrors()} {
		require.Equal(t, defaults.SendDeadline, s.System.SendDeadline, s.Name)
		require.Equal(t, defaults.Lease, s.System.Lease, s.Name)
		require.Greater(t, s.Quiesce, max(s.System.SweepGrace, 2*s.System.Lease), "%s: a stuck email must fail it", s.Name)
	}
}

// A worker that is still writing down its outcome when its lease is over loses the
// email to another, and the customer gets it twice.
func TestLeaseLeavesTimeForTheOutcome(t *testing.T) {
	t.Parallel()
	const slowestWrite = 6 * time.Second // measured beside a load of 60
	for _, s := range All(Draw{}) {
		if s.System.SweepGrace < s.System.SendDeadline {
			continue // it is about leases that are over
		}
		require.Greater(t, s.System.Lease-s.System.SendDeadline, slowestWrite, s.Name)
	}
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
	require.Equal(t, []string{"idempotent", "idempotent-http"}, variants["lost-reply"])
}
