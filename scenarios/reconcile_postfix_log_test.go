package scenarios

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

func TestAScheduleGetsTheChecksOfTheLogReaderThatItCanMeet(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(s *runner.Schedule)
		checks  []string
		problem string
	}{
		"monolithd":      {change: func(s *runner.Schedule) { s.Monolith = true }, checks: []string{scenariocheck.NothingStaysUnknown, scenariocheck.ExactlyOnce}},
		"no reader":      {change: func(s *runner.Schedule) { s.Reconcile = "" }},
		"at-least-once":  {change: func(s *runner.Schedule) { s.Variant = "at-least-once" }, checks: []string{scenariocheck.NothingStaysUnknown}},
		"other faults":   {change: func(s *runner.Schedule) { s.Faults[0].Name = "mail-server-down" }, checks: []string{scenariocheck.NothingStaysUnknown}},
		"a mail API":     {change: func(s *runner.Schedule) { s.Variant = "at-most-once-http" }, problem: "needs an SMTP server"},
		"idempotent":     {change: func(s *runner.Schedule) { s.Variant = "idempotent" }, problem: "keeps every copy"},
		"a backup":       {change: func(s *runner.Schedule) { s.Backup = true }, problem: "excludes backup"},
		"a typing error": {change: func(s *runner.Schedule) { s.Reconcile = "postfix" }, problem: runner.ByPostfixLog},
	} {
		schedule := drawReconcilePostfixLog(runner.AtMostOnce(), 1)
		c.change(&schedule)
		s, err := schedule.Scenario(name)
		if c.problem != "" {
			require.ErrorContains(t, err, c.problem, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, slices.Concat(runner.EveryEmail(), []string{"cancel-is-honoured", "cancel-is-prompt"}, c.checks), s.Sample().Checks, name)
		require.Equal(t, c.checks != nil, s.Sample().System.PostfixLog, name)
	}
}

func TestTheCombinedTestFailsWithTheChecksOfTheLogReader(t *testing.T) {
	t.Parallel()
	for _, check := range []string{scenariocheck.ExactlyOnce, scenariocheck.NothingStaysUnknown} {
		sum := passedGate(t)
		require.NotContains(t, DecideGate(sum, Criteria(), again).Criteria[8].Figure, "log reader", "as in a saved gate")
		flood := &sum.Scenarios[slices.IndexFunc(sum.Scenarios, func(s summary.Scenario) bool { return s.Name == wholeFloodName })]
		flood.Findings = []verify.Finding{{Invariant: check, Verdict: verify.Fail}}
		flood.PostfixLog = &verify.PostfixLog{Required: 9, ExactlyOnce: 8, Unknown: 1}
		combined := DecideGate(sum, Criteria(), again).Criteria[8]
		require.Equal(t, verify.Fail, combined.Verdict)
		require.Contains(t, combined.Figure, "8 of 9 emails exactly once and 1 still UNKNOWN")
	}
}
