//go:build linux

package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/infra"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/scenarios"
	"mailproof/scenarios/search"
)

// passedRun has the variants of these scenarios, of all if there are none, and a search.
func passedRun(t require.TestingT, names []string) summary.Run {
	chosen, err := scenarios.Select(scenarios.All(scenarios.Draw{}), names)
	require.NoError(t, err)
	sum := summary.Run{
		Verdict: verify.Pass, Seed: 4123456789, Seconds: 611, Versions: infra.Versions{Postgres: "15.18 (Debian 15.18-0+deb12u1)", RabbitMQ: "3.10.8", Kafka: "4.3.1"},
		Search: &summary.Search{Verdict: verify.Pass, Schedules: 15, Emails: 24_000, Faults: 61, Tried: make([]string, 30), Repeated: make([]summary.Repeated, 1)},
	}
	sum.Search.Outcomes = verify.Outcomes{Confirmed: 24_000, Delivered: 20_000, Cancelled: 3000, Alerted: 1000, SMS: 900, Duplicates: 120}
	latency := verify.Latency{N: 1, P95: 12_300}
	for _, s := range chosen {
		for _, v := range s.Variants {
			sum.Scenarios = append(sum.Scenarios, summary.Scenario{
				Name: s.Name, Policy: v.Name(), Verdict: verify.Pass, Kills: 9, Dir: "marketing-flood-idempotent-http", Schedule: "schedule.json",
				Counts:    verify.Counts{Unknown: 111, Campaign: &verify.Counts{Unknown: 2}},
				Outcomes:  verify.Outcomes{Confirmed: 1200, Delivered: 1000, Alerted: 200, SMS: 9, Duplicates: 120, LostReplies: 90, Latency: latency},
				Marketing: verify.Outcomes{Confirmed: 4000, Cancelled: 4000}, Flood: &summary.Flood{Waiting: 52_000, Tickets: latency},
			})
		}
		if s.Name == "whole-flood" {
			sum.Scenarios[0].P95 = &summary.TicketP95{Tickets: 1100, P95: 700, Limit: 5000}
		}
	}
	return sum
}

func screenOf(t require.TestingT, sum summary.Run) string {
	var out strings.Builder
	next := chaosFlags{seed: sum.Seed}.nextSteps("bin/mailproof", "runs/20261227-062000-4123456789", sum)
	_ = lastScreen{Run: sum, files: reportLine("runs/latest")}.conclude(&out, next...)
	shown := strings.TrimPrefix(out.String(), "\n")
	if sum.Verdict == verify.Pass { // a finding must be readable, however many lines it takes
		require.LessOrEqual(t, strings.Count(shown, "\n"), 34, shown)
	}
	require.LessOrEqual(t, text.LongestLineLen(shown), 100, shown)
	return shown
}

func TestLastScreenWithoutClausesKeepsTheCombinedTestApart(t *testing.T) {
	t.Parallel()
	sum := passedRun(t, scenarios.ShortOf(7))
	shown := screenOf(t, sum)
	require.Regexp(t, `\npass the combined test +1,200 .*\n +its marketing +4,000 `, shown)
	require.Regexp(t, `(?s)The combined test passed.*\n`+strconv.Itoa(len(sum.Scenarios)-1)+` other variants passed`, shown)
	require.NotContains(t, shown, "…", "no sentence is cut")
	require.Equal(t, 1, strings.Count(shown, "700 ms†\n"), "the combined test shows the p95 of its assertion")
	require.Regexp(t, `^✓ duplicates.*\n✓ lost.*\n✓ claimed and sent after the cancellation was stored.*\n✓ p95 of 1,100.* 700 ms  limit: below 5 s\n`, shown)
}

func TestLastScreenFitsAndCountsEveryEmailWhateverFails(t *testing.T) {
	t.Parallel()
	row := regexp.MustCompile(`(\d+) +\d+000 +0 +\d+ +0 +[\d of]+ (?:allowed|forbidden) +(\d+)`)
	runs := []summary.Run{passedRun(t, nil), passedRun(t, scenarios.ShortOf(7))}
	rapid.Check(t, func(t *rapid.T) {
		sum := runs[rapid.IntRange(0, 1).Draw(t, "run")]
		sum.Scenarios, sum.Search = slices.Clone(sum.Scenarios), new(*sum.Search)
		long := strings.Repeat(rapid.SampledFrom([]string{"word ", "xxxxx", "line\n"}).Draw(t, "text"), 50)
		for _, i := range rapid.SliceOf(rapid.IntRange(0, len(sum.Scenarios)-1)).Draw(t, "not passed") {
			sc := &sum.Scenarios[i]
			sc.Verdict = rapid.SampledFrom([]verify.Verdict{verify.Fail, verify.HarnessError, verify.Invalid, verify.Undecided}).Draw(t, "verdict")
			sc.Findings = append(sc.Findings, verify.Finding{Verdict: sc.Verdict, Invariant: "nothing-lost", Text: long})
			sc.Outcomes.Forbidden, sum.Verdict = 12, verify.Worse(sum.Verdict, sc.Verdict)
		}
		if rapid.Bool().Draw(t, "the search fails") {
			sum.Verdict, sum.Search.Verdict, sum.Search.Story = verify.Fail, verify.Fail, long
			sum.Search.Command = "bin/mailproof search --schedule runs/search/20261227-062000-4123456789/found/schedule.json"
		}
		shown, confirmed := screenOf(t, sum), 0
		require.NotContains(t, strings.Join(strings.Fields(shown), " "), "has no limit")
		unknown := 0
		for _, cells := range row.FindAllStringSubmatch(strings.ReplaceAll(shown, ",", ""), -1) {
			n, _ := strconv.Atoi(cells[1])
			confirmed += n
			n, _ = strconv.Atoi(cells[2])
			unknown += n
		}
		require.Equal(t, 111*len(sum.Scenarios), unknown, shown)
		require.Equal(t, 1200*len(sum.Scenarios), confirmed, shown)
		if worst := worstFirst(sum.Scenarios)[0]; worst.Verdict != verify.Pass {
			require.Contains(t, shown, variantID(worst.Name, worst.Policy))
		}
	})
}

func TestLastScreenOfASavedRunAddsUp(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "d26ea514-chaos")
	_, out := exitOf(t, "check", dir)
	require.Regexp(t, `at-most-once +330 +330 +0 +0 +0 +0 +78 `, out, "its UNKNOWN emails have all arrived")
	require.Regexp(t, `at-least-once +330 +330 +0 +0 +0 +\d+ allowed`, out)

	resumed, err := scenarios.NewEvaluator().Resume(savedRun(t, "d26ea514-chaos"), nil)
	require.NoError(t, err)
	require.Equal(t, 330, resumed.Scenarios[0].Outcomes.Delivered)
}

func TestASearchThatMissesATimeLimitIsShownWholeAndNotShrunk(t *testing.T) {
	t.Parallel()
	const text = "one in twenty of the 166 SMS, reminders and messages of other services that no fault delays took 6.612s or longer; " +
		"the late ones spent 86 % of their time in Kafka and the bridge; " +
		"the run itself used 90 % of the CPU time: the system needs too much of it, or this machine is too slow"
	late := verify.Finding{Invariant: "on-time", Verdict: verify.Fail, Limit: true, Key: "ticket:0351915b-706f-4483-a272-153fa27ca8c4", Text: text}
	found := &search.Found{Result: summary.Scenario{Findings: []verify.Finding{late}}, Failed: 1, Runs: 1}
	withoutServers := &search.Search{Dir: t.TempDir()}
	story, err := searchFlags{keepsLate: true, shrink: shrinkFor}.story(t.Context(), withoutServers, found, newProgress(new(strings.Builder), nil))
	require.NoError(t, err)

	sum := passedRun(t, scenarios.ShortOf(7))
	sum.Verdict = verify.Fail
	sum.Search.Verdict = verify.Fail
	sum.Search.Story = story
	require.Contains(t, strings.Join(strings.Fields(screenOf(t, sum)), " "), text)
}

func TestAFailureBeginsWithTheCrashAndThenEachCheckWithItsTrueCount(t *testing.T) {
	t.Parallel()
	const crash = "notifyd-1 logged a panic: no seat, at system/dispatch/worker/render.go:42"
	symptom := verify.Finding{Invariant: "unknown-justified", Verdict: verify.Fail, Key: "ticket:1", Text: "a symptom"}
	failed := summary.Scenario{
		Name: "lost-reply", Policy: "at-most-once", Verdict: verify.Fail,
		Findings:   append(slices.Repeat([]verify.Finding{symptom}, verify.MaxFindings), verify.Finding{Invariant: verify.NoCrash, Verdict: verify.Fail, Text: crash}),
		Invariants: []verify.Checked{{Name: symptom.Invariant, Findings: 275}},
	}
	sum := summary.Run{Verdict: verify.Fail, Scenarios: []summary.Scenario{failed}}
	want := "\ncrash: " + crash + "\nfail no-crash: 1 finding in lost-reply/at-most-once\nfail unknown-justified: 275 findings in lost-reply/at-most-once\n\n"

	var chaos strings.Builder
	require.Error(t, report(&chaos, chaosFlags{simulation: &simulation{text: "900 simulated schedules"}}, "mailproof", t.TempDir(), sum))
	require.Regexp(t, "^"+want, chaos.String())
	require.Equal(t, 1, strings.Count(chaos.String(), symptom.Text))
	require.Contains(t, chaos.String(), "and 274 more findings")

	var gate strings.Builder
	sum.Gate = &summary.Gate{}
	require.NoError(t, decision(&gate, "run", sum, ""))
	require.Regexp(t, "^"+want, gate.String())

	sum = summary.Run{Verdict: verify.Fail, Search: &summary.Search{Verdict: verify.Fail, Failed: failed.FailedChecks()}}
	require.Regexp(t, "^crash: "+crash+"\n.*\nfail unknown-justified: 275 findings in the search\n", screenOf(t, sum))
}
