package scenarios

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
)

// On full cores a send can outlast a short deadline, which makes the run invalid.
func TestScenariosOfRefusalsHaveTheDefaultDeadlineAndLease(t *testing.T) {
	t.Parallel()
	defaults := runner.NotifydDefaults()
	for _, s := range []runner.Scenario{smtpRejectsAll(Draw{}), smtpRejectsAll(Draw{RealDelays: true}), permanentErrors()} {
		require.Equal(t, defaults.SendDeadline, s.Sample().System.SendDeadline, s.Name)
		require.Equal(t, defaults.Lease, s.Sample().System.Lease, s.Name)
		require.Greater(t, s.Sample().Quiesce, max(s.Sample().System.SweepGrace, 2*s.Sample().System.Lease), "%s: a stuck email must fail it", s.Name)
	}
}

// A worker that is still writing down its outcome when its lease is over loses the
// email to another, and the customer gets it twice.
func TestLeaseLeavesTimeForTheOutcome(t *testing.T) {
	t.Parallel()
	const slowestWrite = 6 * time.Second // measured beside a load of 60
	for _, s := range All(Draw{}) {
		if s.Sample().System.SweepGrace < s.Sample().System.SendDeadline {
			continue // it is about leases that are over
		}
		require.Greater(t, s.Sample().System.Lease-s.Sample().System.SendDeadline, slowestWrite, s.Name)
	}
}
