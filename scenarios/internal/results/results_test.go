package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

// complete is a run in which every criterion and every specified variant has passed.
func complete(id, postgres string) summary.Run {
	sum := summary.Run{
		RunID: id, Verdict: verify.Pass, Seed: 41, Program: "mailproof 0123abcd, go1.26.8", Gate: &summary.Gate{},
		Versions: infra.Versions{Postgres: postgres, RabbitMQ: "4.0.5", Kafka: "4.3.1"},
	}
	for _, c := range scenarios.Criteria() {
		sum.Gate.Criteria = append(sum.Gate.Criteria, summary.Criterion{ID: c.ID, Verdict: verify.Pass, Figure: "figure of " + c.ID})
	}
	for _, s := range specifiedScenarios() {
		for _, v := range s.Variants {
			sum.Scenarios = append(sum.Scenarios, summary.Scenario{
				Name: s.Name, Policy: v.Name(), Verdict: verify.Pass,
				Outcomes: verify.Outcomes{Confirmed: 330, Delivered: 330}, Counts: verify.Counts{Unknown: 78},
			})
		}
	}
	return sum
}

// pageOf saves the runs, and writes their page over an earlier one.
func pageOf(t *testing.T, runs ...summary.Run) (string, error) {
	t.Helper()
	var dirs []string
	for _, sum := range runs {
		dirs = append(dirs, t.TempDir())
		require.NoError(t, reports.Write(dirs[len(dirs)-1], sum))
	}
	path := filepath.Join(t.TempDir(), "results.md")
	require.NoError(t, os.WriteFile(path, []byte("the earlier page"), 0o644))
	writeErr := write(path, dirs)
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(page), writeErr
}

func TestTheSetsOfServersShareTheTables(t *testing.T) {
	t.Parallel()
	debian := complete("20261231-075059-41", "15.18 (Debian 15.18-0+deb12u1)")
	debian.Scenarios = append(debian.Scenarios, summary.Scenario{Name: "shutdown", Policy: "at-most-once", Verdict: verify.Pass})
	page, err := pageOf(t, complete("20261230-235959-41", "16.4"), debian, debian)
	require.NoError(t, err)
	require.Contains(t, page, "| 10 of 10 passed | 8 of 8 passed | – |")
	require.Contains(t, page, "| 2 |  | Postgres 15.18, RabbitMQ 4.0.5, Kafka 4.3.1 |")
	require.Equal(t, 2, strings.Count(page, "| 0123abcd |"), "a run that is named twice is shown once")
	require.NotContains(t, page, "figure of AC", "a criterion that has passed needs no diagnostics")
	require.Contains(t, page, "| **T6.7** lost-reply/at-most-once | 1 | **pass** | 330 | 0 | 0 | 0 | 0 | 78 | 0 |  |\n| **T6.7** lost-reply/at-most-once | 2 |")
	require.Contains(t, page, "| shutdown/at-most-once | 2 | **pass** | – |")
	require.Contains(t, page, "on 2026-12-30 and 2026-12-31, at commit 0123abcd,")
	require.Contains(t, page, "| 2026-12-31 | 0123abcd |")
}

// withMeasurement lets one variant, which has only this measurement, decide a criterion.
func withMeasurement(sum summary.Run, criterion int, name string, value float64) summary.Run {
	sum.Gate.Criteria[criterion].Variants = append(sum.Gate.Criteria[criterion].Variants, name+"/policy")
	sum.Scenarios = append(sum.Scenarios, summary.Scenario{
		Name: name, Policy: "policy", Verdict: verify.Pass, MaxAttempts: 4, Measured: []verify.Measurement{{Name: name, Value: value}},
	})
	return sum
}

func TestThePageOpensWithEachRunOfTheCombinedTestAndTheirWorstVerdict(t *testing.T) {
	t.Parallel()
	gate := complete("a", "16.4")
	gate.Scenarios = append(gate.Scenarios, summary.Scenario{
		Name: "whole-flood", Policy: "idempotent-http", Verdict: verify.Pass,
		Outcomes: verify.Outcomes{Confirmed: 9, Delivered: 9}, P95: &verify.TicketP95{Tickets: 9, P95: 700, Limit: 5000},
	})
	chaos := complete("b", "16.4")
	chaos.Gate = nil
	chaos.Scenarios = []summary.Scenario{{Name: "smtp-rejects-all", Policy: "at-least-once", Verdict: verify.Fail}, {
		Name: "whole-flood", Policy: "at-most-once", Verdict: verify.Fail, Kills: 4, P95: &verify.TicketP95{Tickets: 9, P95: 900, Limit: 5000},
		Outcomes:   verify.Outcomes{Confirmed: 421, Delivered: 400, Cancelled: 20, Lost: 1, Duplicates: 1, Forbidden: 1, LostReplies: 5},
		Marketing:  verify.Outcomes{Confirmed: 50_000, Delivered: 49_990, Alerted: 10, Duplicates: 2, Forbidden: 2, LostReplies: 70},
		PostfixLog: &verify.PostfixLog{Required: 50_394, ExactlyOnce: 50_380},
	}}
	page, err := pageOf(t, gate, chaos)
	require.ErrorIs(t, err, errNotAllPassed)
	opening, rest, _ := strings.Cut(page, "**AC1**")
	require.Contains(t, opening, "The combined test: **fail**")
	require.Contains(t, opening, "| idempotent-http | 1 | **pass** | – | 9 | 0 | 0 | 0 | 0 | 0 | 9 | 700 ms |")
	require.Contains(t, opening, "| at-most-once | 2 | **fail** | 50,380 of 50,394 | 400 | 49,990 | 4 | 75 | 3 | 11 | 9 | 900 ms |")
	require.Contains(t, opening, "| duplicates where none is allowed | **3** | 0, **missed** |")
	require.Contains(t, opening, "| **900 ms** | below 5 s |")
	require.Contains(t, rest, " passed; **COMBINED fail** |", "and AC4, which only a gate decides, has passed")
	require.NotContains(t, rest, "## Other scenarios")

	chaos.Scenarios[1].Verdict = verify.Pass
	page, err = pageOf(t, chaos)
	require.ErrorIs(t, err, errNotAllPassed)
	require.Contains(t, page, "The combined test: **not run**", "one variant does not stand in for the gate's two")
}

func TestThePageHasTheWorstFigureOfEachCriterion(t *testing.T) {
	t.Parallel()
	const p95 = "tickets in the flood, to SENT, p95"
	first := withMeasurement(complete("a", "16.4"), 5, p95, 193)
	first = withMeasurement(first, 3, "attempts per email", 3.5)
	first = withMeasurement(first, 4, "attempts per email with a permanent error", 1)
	first = withMeasurement(first, 7, "notifyd CPU, server down", 4.2)
	first = withMeasurement(first, 7, "notifyd CPU, connections refused", 4.6)
	first.Scenarios = append(first.Scenarios, summary.Scenario{
		Name: "counted", Policy: "policy", Verdict: verify.Pass, Kills: 26, Counts: verify.Counts{Delivered: 595, Duplicates: 2, Lost: 1},
		Queues: []evidence.QueueState{{Type: "quorum"}, {Type: "classic"}},
	})
	for i := range 3 {
		first.Gate.Criteria[i].Variants = []string{"counted/policy"}
	}
	second := withMeasurement(complete("b", "18.6"), 5, p95, 211)
	second = withMeasurement(second, 3, "attempts per email", 4)

	page, err := pageOf(t, first, second)
	require.NoError(t, err)
	table := strings.Split(strings.Split(page, "\n\n")[4], "\n")[2:]
	want := []string{
		"duplicates: 2 in 595 emails (none allowed)", "1 of 2 queues (all)",
		"1 lost after 26 kills; duplicate emails and SMS: 2 (no loss; duplicates only under `at-least-once`)", "attempts per email: 3.5 (exactly 4)",
		"attempts per email: 1 (exactly 1)", "p95: 211 ms (below 5 s)", "–", "CPU: 4.6 % of a core (below 30 %)",
	}
	require.Len(t, table, len(want))
	for i, cells := range want {
		require.Contains(t, table[i], "**"+scenarios.Criteria()[i].ID+"**")
		require.Contains(t, table[i], "| **pass** | "+cells+" |")
	}

	page, err = pageOf(t, withMeasurement(complete("c", "16.4"), 5, p95, -1), second)
	require.NoError(t, err)
	require.Contains(t, page, "| p95: ∞ (below 5 s) |")
}

func TestALossIsWorseThanDuplicates(t *testing.T) {
	t.Parallel()
	badness := func(c verify.Counts) float64 {
		return lostAfterKills([]summary.Scenario{{Kills: 1, Counts: c}}).badness
	}
	require.IsIncreasing(t, []float64{
		badness(verify.Counts{Duplicates: 102}), badness(verify.Counts{Duplicates: 105}), badness(verify.Counts{Lost: 1}),
	})
}

func TestDiagnosticsStayOutOfTheTables(t *testing.T) {
	t.Parallel()
	sum := complete("a", "16.4")
	sum.Scenarios[0].First = &summary.Scenario{Verdict: verify.Invalid, Findings: []verify.Finding{{Invariant: "on-time", Text: "claimed late"}}}
	page, err := pageOf(t, sum)
	require.NoError(t, err)
	require.Contains(t, page, "**pass**; [repeated alone](#notes) |")
	require.Regexp(t, `(?m)^- duplicate-events/at-least-once, run 1: .*invalid \(on-time: claimed late\)$`, page)
	require.NotRegexp(t, `(?m)^\|.*claimed late`, page)
}

func TestALaterPassHidesNoFailure(t *testing.T) {
	t.Parallel()
	failed := complete("a", "16.4")
	failed.Gate.Criteria[0].Verdict = verify.Invalid
	failed.Scenarios[0].Verdict = verify.Fail
	failed.Scenarios[0].Findings = []verify.Finding{{Invariant: "nothing-lost", Text: "a | <b>"}}
	failed.Scenarios = append(failed.Scenarios, summary.Scenario{Name: "shutdown", Policy: "at-most-once", Verdict: verify.Fail})
	page, err := pageOf(t, failed, complete("b", "16.4"))
	require.ErrorIs(t, err, errNotAllPassed)
	require.Contains(t, page, "| 9 of 10 passed; **AC1 invalid** | 7 of 8 passed; **T6.1 fail** | 0 of 1 passed; **shutdown/at-most-once fail** |")
	require.Contains(t, page, "makes one email. | **invalid** |")
	require.Contains(t, page, "run 1, **invalid:** figure of AC1")
	require.Regexp(t, `\| 1 \| \*\*fail\*\*; \[finding\]\(#notes\).*\n.*\| 2 \| \*\*pass\*\*`, page)
	require.Contains(t, page, `nothing-lost: a \| \<b\>`)
}

func TestWhatWasNotRunIsNoPass(t *testing.T) {
	t.Parallel()
	sum := complete("a", "16.4")
	sum.Gate.Criteria = sum.Gate.Criteria[1:]
	sum.Scenarios = append(sum.Scenarios[:1], sum.Scenarios[2:]...) // one of the two variants of T6.2
	page, err := pageOf(t, sum)
	require.ErrorIs(t, err, errNotAllPassed)
	require.Contains(t, page, "| 9 of 10 passed; **AC1 not run** | 7 of 8 passed; **T6.2 not run** |")

	page, err = pageOf(t, complete("b", "18.6"), sum)
	require.ErrorIs(t, err, errNotAllPassed)
	require.Contains(t, page, "makes one email. | **not run** |", "a pass on other servers does not stand in for it")
}

func TestARunWithoutItsOriginLeavesThePageAsItIs(t *testing.T) {
	t.Parallel()
	for cause, change := range map[string]func(*summary.Run){
		"does not name its commit": func(s *summary.Run) { s.Program = "mailproof (devel), go1.26.8" },
		"names no servers":         func(s *summary.Run) { s.Versions = infra.Versions{} },
		"no port was free":         func(s *summary.Run) { s.NotRun = "no port was free" },
		"a later release":          func(s *summary.Run) { s.Format = summary.Format + 1 },
	} {
		sum := complete("b", "16.4")
		change(&sum)
		page, err := pageOf(t, complete("a", "16.4"), sum)
		require.ErrorContains(t, err, cause)
		require.Equal(t, "the earlier page", page)
	}
}

func TestABuildWithGosVersionStampIsNamedByItsCommit(t *testing.T) {
	t.Parallel()
	const commit = "0fb5c0980efd18ef0c9faf5de50c8223b24acf14"
	for program, want := range map[string]string{
		"mailproof v0.0.0-20270107235242-0fb5c0980efd " + commit + ", go1.27.5":                 "| 0fb5c098 |",
		"mailproof v0.0.0-20270107235242-0fb5c0980efd+dirty " + commit + ", modified, go1.27.5": "| 0fb5c098, modified |",
	} {
		sum := complete("a", "16.4")
		sum.Program = program
		page, _ := pageOf(t, sum)
		require.Contains(t, page, want)
		require.NotContains(t, page, "v0.0.0")
	}
}
