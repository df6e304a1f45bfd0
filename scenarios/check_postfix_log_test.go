package scenarios

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/loadgen"
)

func withLogReader() *floodBuilder {
	var b floodBuilder
	b.add(evidence.Record{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{
		Scenario: wholeFloodName, Policy: "at-most-once", Server: "plain", Wall: time.Unix(floodWall, 1), Params: map[string]string{runner.ParamP95Limit: "5s"},
	}})
	return &b
}

func TestWithTheLogReaderEachEmailArrivesOnceAndNoneStaysUnknown(t *testing.T) {
	t.Parallel()
	const key = "ticket:1"
	for name, c := range map[string]struct {
		afterUnknown, final string
		copies              int
		cancelled           bool
		want                verify.PostfixLog
		failed              []string
	}{
		"found":              {"SENT", "sent", 1, false, verify.PostfixLog{Found: 1, Required: 2, ExactlyOnce: 2}, nil},
		"sent again":         {"PENDING", "sent", 1, false, verify.PostfixLog{SentAgain: 1, Required: 2, ExactlyOnce: 2}, nil},
		"cancelled":          {"CANCELLED", "cancelled", 0, true, verify.PostfixLog{Required: 1, ExactlyOnce: 1}, nil},
		"wrongly found":      {"SENT", "sent", 0, false, verify.PostfixLog{Found: 1, Required: 2, ExactlyOnce: 1}, []string{runner.ExactlyOnce}},
		"wrongly sent again": {"PENDING", "sent", 2, false, verify.PostfixLog{SentAgain: 1, Required: 2, ExactlyOnce: 1}, []string{runner.ExactlyOnce}},
		"left undelivered":   {"UNKNOWN", "unknown", 0, false, verify.PostfixLog{Unknown: 1, Required: 2, ExactlyOnce: 1}, []string{runner.ExactlyOnce, runner.NothingStaysUnknown}},
		"cancelled and left": {"UNKNOWN", "unknown", 0, true, verify.PostfixLog{Unknown: 1, Required: 1, ExactlyOnce: 1}, []string{runner.NothingStaysUnknown}},
	} {
		b := withLogReader()
		b.ticket("0", time.Second, time.Second)
		b.ticket("1", time.Second, loadgen.Never)
		b.change(key, "UNKNOWN", 2*time.Second)
		b.change(key, c.afterUnknown, 3*time.Second)
		for range c.copies {
			b.attempt(key, time.Second, time.Second)
		}
		if c.cancelled {
			b.op(2*time.Second, time.Millisecond, &evidence.Op{Name: "cancel", Key: key})
		}
		b.add(evidence.Record{T: int64(time.Minute), Kind: evidence.KindFinal, Final: &evidence.Final{Rows: []evidence.MailState{{Key: key, State: c.final}}}})
		var findings verify.Figures
		var failed []string
		for _, f := range runChecks(evidence.FromRecords(b.records), &findings, runner.ExactlyOnce, runner.NothingStaysUnknown) {
			require.Equal(t, verify.Fail, f.Verdict, name)
			failed = append(failed, f.Invariant)
		}
		require.Equal(t, c.failed, failed, name)
		require.Equal(t, c.want, *findings.PostfixLog, name)
	}
}

func TestTicketsForTheLogReaderDoNotImproveTheP95(t *testing.T) {
	t.Parallel()
	b := withLogReader()
	b.ticket("before", time.Second, time.Millisecond)
	b.phase(2*time.Second, "faults")
	b.ticket("late", 3*time.Second, loadgen.Never)
	b.phase(4*time.Second, runner.PhaseReconcile)
	b.attempt("ticket:late", time.Minute, time.Millisecond)
	for i := range 100 {
		b.ticket(fmt.Sprint(i), 5*time.Second, time.Millisecond)
	}
	var findings verify.Figures
	require.Len(t, runChecks(evidence.FromRecords(b.records), &findings, runner.AllTicketsFast), 1)
	require.Equal(t, 1, findings.P95.Tickets)
}

func TestAScheduleGetsTheChecksOfTheLogReaderThatItCanMeet(t *testing.T) {
	t.Parallel()
	require.Equal(t, reconcilePostfixLog().Checks, reconcilePostfixLog().For(runner.AtMostOnce(), 1).Checks)
	for name, c := range map[string]struct {
		change  func(s *runner.Schedule)
		checks  []string
		problem string
	}{
		"monolithd":      {change: func(s *runner.Schedule) { s.Monolith = true }, checks: []string{runner.NothingStaysUnknown, runner.ExactlyOnce}},
		"no reader":      {change: func(s *runner.Schedule) { s.Reconcile = "" }},
		"at-least-once":  {change: func(s *runner.Schedule) { s.Variant = "at-least-once" }, checks: []string{runner.NothingStaysUnknown}},
		"other faults":   {change: func(s *runner.Schedule) { s.Faults[0].Name = "mail-server-down" }, checks: []string{runner.NothingStaysUnknown}},
		"a mail API":     {change: func(s *runner.Schedule) { s.Variant = "at-most-once-http" }, problem: "needs an SMTP server"},
		"idempotent":     {change: func(s *runner.Schedule) { s.Variant = "idempotent" }, problem: "keeps every copy"},
		"a backup":       {change: func(s *runner.Schedule) { s.Backup = true }, problem: "excludes backup"},
		"a typing error": {change: func(s *runner.Schedule) { s.Reconcile = "postfix" }, problem: runner.ByPostfixLog},
	} {
		schedule := drawReconcilePostfixLog(runner.AtMostOnce(), 1)
		c.change(schedule)
		s, err := schedule.Scenario(name)
		if c.problem != "" {
			require.ErrorContains(t, err, c.problem, name)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, slices.Concat(runner.EveryEmail(), []string{"cancel-is-honoured", "cancel-is-prompt"}, c.checks), s.Checks, name)
		require.Equal(t, c.checks != nil, s.System.PostfixLog, name)
	}
}

func TestTheCombinedTestFailsWithTheChecksOfTheLogReader(t *testing.T) {
	t.Parallel()
	for _, check := range []string{runner.ExactlyOnce, runner.NothingStaysUnknown} {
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
