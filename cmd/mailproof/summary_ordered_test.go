//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

// makeChaosRun is a passed run of "make chaos", in which only the further faults have duplicates.
func makeChaosRun(t *testing.T) summary.Run {
	t.Helper()
	once := func(n, lostReplies int) verify.Outcomes {
		return verify.Outcomes{Confirmed: n, Delivered: n, LostReplies: lostReplies}
	}
	sum := passedRun(t, scenarios.ShortOf(7))
	for i := range sum.Scenarios {
		sc := &sum.Scenarios[i]
		if !reports.IsOrdered(sc.Name) {
			continue
		}
		sc.Outcomes = once(300, 0)
		sc.Marketing = verify.Outcomes{}
		sc.Kills = 3
		sc.Faults = []summary.FaultResult{{Name: "duplicate-records", Count: 280}}
		sc.Hits = verify.Hits{Kill: once(131, 9), LostReply: once(122, 123), Overtaking: verify.Outcomes{Confirmed: 41, Cancelled: 41}}
	}
	sum.Scenarios[0].Marketing = once(50_000, 0)
	sum.Scenarios[0].PostfixLog = &verify.PostfixLog{Required: 50_300, ExactlyOnce: 50_300}
	return sum
}

func TestLastScreenBeginsWithEachClauseOfTheOrderAndSaysEachFigureOnce(t *testing.T) {
	t.Parallel()
	shown := screenOf(t, makeChaosRun(t))
	require.Regexp(t, `^✓ workers killed +3 kills: 131 copies of 131 emails
✓ the 250 dropped +123 lost replies: 122 copies of 122 emails
✓ the idempotent API +3 kills, 123 lost replies: 300 copies of 300 emails
✓ cancellations reordered +82 before the confirmation: 0 copies; 0 sent although cancelled in time
✓ the flood +50,000 marketing emails: 50,000 copies; .*p95 700 ms, limit 5 s
`, shown)
	require.Equal(t, 1, strings.Count(shown, "700 ms"))
	require.NotContains(t, shown, "allowed")
	require.Regexp(t, `\nProvoked on purpose: 1,080 duplicates under at-least-once without evidence`, shown, "those of eight variants and the search")
	require.Regexp(t, `\nPASS .*\n$`, shown)
}

func TestAClauseThatWasNotMetIsMarked(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(combined *summary.Scenario){
		`✗ workers killed .*132 copies of 131 emails \(1 duplicate\)`: func(sc *summary.Scenario) { sc.Hits.Kill.Duplicates = 1 },
		`✗ workers killed .*0 copies of 0 emails`:                     func(sc *summary.Scenario) { sc.Hits.Kill = verify.Outcomes{} },
		`✗ the 250 dropped .*122 copies of 123 emails \(1 lost\)`: func(sc *summary.Scenario) {
			sc.Hits.LostReply.Confirmed++
			sc.Hits.LostReply.Lost++
		},
		`✗ cancellations reordered .*1 copy;`:                             func(sc *summary.Scenario) { sc.Hits.Overtaking.Delivered = 1 },
		`✗ cancellations reordered .*; 1 sent although cancelled in time`: func(sc *summary.Scenario) { sc.Outcomes.CancelledButSent = 1 },
		`✗ the flood .*p95 6 s`:                                           func(sc *summary.Scenario) { sc.P95.P95 = 6000 },
	} {
		sum := makeChaosRun(t)
		spoil(&sum.Scenarios[0])
		shown := screenOf(t, sum)
		require.Regexp(t, want, shown)
		require.Equal(t, 1, strings.Count(shown, "✗"), shown)
	}
}

func TestADuplicateOfTheCombinedTestIsNotCalledProvoked(t *testing.T) {
	t.Parallel()
	sum := makeChaosRun(t)
	sum.Scenarios[0].Outcomes.Duplicates = 5
	shown := strings.Join(strings.Fields(screenOf(t, sum)), " ")
	require.Contains(t, shown, "Provoked on purpose: 1,080 duplicates")
	require.Contains(t, shown, "5 forbidden duplicates")
}

func TestTheVerdictOfTheOrderedExperimentIsPrintedAtOnce(t *testing.T) {
	t.Parallel()
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), scenarios.ShortOf(7))
	require.NoError(t, err)
	ordered := slices.DeleteFunc(makeChaosRun(t).Scenarios, func(sc summary.Scenario) bool { return !reports.IsOrdered(sc.Name) })
	require.Len(t, ordered, len(scenarios.Ordered()))
	var out strings.Builder
	show := newProgress(&out, chosen)
	for _, sc := range ordered {
		require.NotContains(t, out.String(), "ordered experiment")
		show.Done(sc)
	}
	require.Regexp(t, `whole-flood/default-policies.* 50,300 delivered`, out.String())
	require.Regexp(t, `(?s)PASS the ordered experiment.*workers killed.*p95 700 ms`, out.String())

	for _, s := range chosen {
		require.Equal(t, reports.IsOrdered(s.Name), s.RunsFirst || s.RunsEarly, s.Name)
	}
}

func TestProvisionalFiguresArePrintedOnce(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	s := twoVariants()
	show := newProgress(&out, []runner.Scenario{s})
	show.Begin(1, 2, s, s.Variants[0])
	figures := &runner.Provisional{Marketing: runner.Arrivals{Expected: 900, Arrived: 870}, P95: 139e6}
	for range 3 {
		show.Status(runner.Status{Scenario: s.Name, Policy: "at-most-once", Provisional: figures})
	}
	require.Regexp(t, `^[^\n]*provisional.* 870 of 900 marketing.* 139ms\n$`, out.String())
}

func TestQuickRefusesAnotherSelection(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"--all", "--scenario=lost-reply", "--target=monolith", "--schedule=mine.json"} {
		code, out := exitOf(t, "chaos", "--quick", other)
		require.Equal(t, exitUsage, code, other)
		require.Contains(t, out, "--quick runs the ordered experiment")
	}
}

func TestTheSimulationIsPartOfTheLastScreenAndCanFailIt(t *testing.T) {
	run := func(script string) (string, error) {
		dir := t.TempDir()
		program := filepath.Join(dir, "simulate")
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/bash\n"+script), 0o755))
		result := simulate(t.Context(), queue.New(queue.Capacity{}), program, 7, dir)
		var out strings.Builder
		err := report(&out, chaosFlags{simulation: &result}, "mailproof", t.TempDir(), makeChaosRun(t))
		return out.String(), err
	}
	shown, err := run(`echo "900 simulated schedules" > "${@: -1}"`)
	require.NoError(t, err)
	require.Regexp(t, `(?s)^\n✓.*900 simulated schedules.*\nPASS `, shown)

	shown, err = run(`echo "ticket:1 was lost"; exit 1`)
	require.Equal(t, verdictError{verify.Fail}, err)
	require.Regexp(t, `(?s)^\nThe simulation of crashes failed.*ticket:1 was lost.*\nFAIL `, shown)
}
