package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/reports"
)

// passedGate is the summary of a run in which every variant of the gate passed.
func passedGate(t *testing.T) summary.Run {
	t.Helper()
	chosen := GateScenarios(All(Draw{RealDelays: true}), Criteria())
	sum := summary.Run{Verdict: verify.Pass, Seed: 7, RunID: "20260301-120000-7"}
	for _, s := range chosen {
		for _, v := range s.Variants {
			setup := s.For(v, 1)
			result := summary.Scenario{
				Name: s.Name, Policy: v.Name(), Verdict: verify.Pass, Seconds: 10, Dir: s.Name + "-" + v.Name(),
				RetryDelays: setup.System.RetryDelays, MaxAttempts: setup.System.MaxAttempts,
				Counts: verify.Counts{Confirmed: 520, Delivered: 520},
			}
			names := slices.Clone(setup.Checks)
			for _, k := range Criteria() {
				if k.restsOn(s.Name, v.Name()) {
					names = append(names, k.By...)
				}
			}
			slices.Sort(names)
			for _, name := range slices.Compact(names) {
				result.Invariants = append(result.Invariants, verify.Checked{Name: name, Looked: 520})
			}
			for _, f := range setup.FaultNames {
				result.Faults = append(result.Faults, summary.FaultResult{Name: f, Outcome: evidence.Installed, Witness: "520 seen", Count: 520})
			}
			for _, q := range mainQueues() {
				result.Queues = append(result.Queues, evidence.QueueState{Name: q, Type: "quorum", Leader: "r1@localhost", Members: 3, Online: 3})
			}
			sum.Scenarios = append(sum.Scenarios, result)
		}
	}
	return sum
}

func again(id string) string { return "mailproof gate --only " + id }

func criterion(t *testing.T, g summary.Gate, id string) summary.Criterion {
	t.Helper()
	i := slices.IndexFunc(g.Criteria, func(c summary.Criterion) bool { return c.ID == id })
	require.NotEqual(t, -1, i, id)
	return g.Criteria[i]
}

// editVariant changes one variant of a summary.
func editVariant(sum *summary.Run, name string, change func(*summary.Scenario)) {
	for i := range sum.Scenarios {
		if s := &sum.Scenarios[i]; s.Name == name || s.Name+"/"+s.Policy == name {
			change(s)
		}
	}
}

// finds adds a finding to a variant, as its evaluate would.
func finds(v verify.Verdict, invariant string) func(*summary.Scenario) {
	return func(s *summary.Scenario) {
		s.Findings = append(s.Findings, verify.Finding{Invariant: invariant, Verdict: v, Key: "ticket:1", Text: "planted"})
		s.Verdict = verify.Worse(s.Verdict, v)
	}
}

func TestAGateWhoseVariantsPassedPasses(t *testing.T) {
	t.Parallel()
	g := DecideGate(passedGate(t), Criteria(), again)
	require.Equal(t, verify.Pass, g.Verdict, "%+v", g.Red())
	require.False(t, g.Short)
	for _, c := range g.Criteria {
		require.Equal(t, verify.Pass, c.Verdict, c.ID)
		require.NotEmpty(t, c.Figure)
		require.NotContains(t, c.Figure, "%!")
		require.NotEmpty(t, c.Evidence)
		require.Equal(t, "mailproof gate --only "+c.ID, c.Command)
	}
	require.Contains(t, criterion(t, g, "AC4").Figure, "(4 allowed) at 10s, 1m, 5m, then 0 of 520 DEAD, 0 dead letters")
	require.Contains(t, criterion(t, g, "AC2").Figure, "q.notify.dlq quorum, 3 members, leader r1@localhost")
	require.Equal(t, []string{"duplicate-events-at-least-once/queues.txt"}, criterion(t, g, "AC2").Evidence)
	require.Equal(t, []string{"kill-mid-send/at-least-once", "kill-mid-send/at-most-once"}, criterion(t, g, "AC3").Variants)
	require.Equal(t, []string{"marketing-flood/at-least-once"}, criterion(t, g, "AC6").Variants)
	require.Equal(t, []string{"whole-flood/at-most-once", "whole-flood/idempotent-http"}, criterion(t, g, combinedID).Variants)
}

// What befalls a variant decides exactly the criteria that rest on it.
func TestACriterionIsAsGoodAsItsVariants(t *testing.T) {
	t.Parallel()
	gone := func(name string) func(*summary.Run) {
		return func(sum *summary.Run) {
			sum.Scenarios = slices.DeleteFunc(sum.Scenarios, func(s summary.Scenario) bool { return s.Name+"/"+s.Policy == name })
		}
	}
	edit := func(name string, change func(*summary.Scenario)) func(*summary.Run) {
		return func(sum *summary.Run) { editVariant(sum, name, change) }
	}
	nothing := map[string]verify.Verdict{}
	for _, c := range Criteria() {
		nothing[c.ID] = verify.Invalid
	}
	const pass, fail, invalid, unknown, broken, skipped = verify.Pass, verify.Fail, verify.Invalid, verify.Undecided, verify.HarnessError, verify.SkippedRun
	for _, c := range []struct {
		name   string
		change func(*summary.Run)
		want   map[string]verify.Verdict // those that are no pass
		says   string                    // in the reason of the first of them
	}{
		{"one email doubled", edit("duplicate-events", finds(fail, "duplicates-explained")), map[string]verify.Verdict{"AC1": fail}, "duplicates-explained ticket:1: planted"},
		{"a classic queue", edit("duplicate-events", finds(fail, "quorum-queues")), map[string]verify.Verdict{"AC2": fail}, "quorum-queues"},
		{"a classic queue in another variant", edit("dlq-replay", finds(fail, "quorum-queues")), map[string]verify.Verdict{"AC2": fail}, "dlq-replay/at-least-once: quorum-queues"},
		{"no list of queues", edit("duplicate-events", func(s *summary.Scenario) { s.Queues = nil }), map[string]verify.Verdict{"AC2": invalid}, "no queue q.notify.ticket"},
		{"the dead-letter queue is not listed", edit("duplicate-events", func(s *summary.Scenario) { s.Queues = s.Queues[:0:0] }), map[string]verify.Verdict{"AC2": invalid}, "no queue"},
		{"one policy fails", edit("kill-mid-send/at-most-once", finds(fail, "nothing-lost")), map[string]verify.Verdict{"AC3": fail}, "nothing-lost"},
		{"an attempt too many", edit("smtp-rejects-all", finds(fail, "exact-attempts")), map[string]verify.Verdict{"AC4": fail}, "exact-attempts"},
		{"given up early", edit("smtp-rejects-all", finds(fail, "dead-justified")), map[string]verify.Verdict{"AC4": fail}, "dead-justified"},
		{"a hot loop", edit("smtp-rejects-all", finds(fail, scenariocheck.NoHotLoop)), map[string]verify.Verdict{"AC8": fail}, scenariocheck.NoHotLoop},
		{"retries too early", edit("smtp-rejects-all", finds(fail, "retry-discipline")), map[string]verify.Verdict{"AC4": fail, "AC8": fail}, "retry-discipline"},
		{"lost while SMTP is down", edit("smtp-rejects-all", finds(fail, "nothing-lost")), map[string]verify.Verdict{"AC4": fail, "AC8": fail}, ""},
		{"the CPU was not measured", edit("smtp-rejects-all", finds(invalid, scenariocheck.NoHotLoop)), map[string]verify.Verdict{"AC8": invalid}, ""},
		{"dead-justified claims nothing of another variant", edit("permanent-errors", finds(fail, "dead-justified")), map[string]verify.Verdict{"AC5": fail}, ""},
		{"what the criterion is about is said first", edit("permanent-errors", func(s *summary.Scenario) {
			finds(fail, "retry-discipline")(s)
			finds(fail, scenariocheck.DeadAtOnce)(s)
			finds(fail, scenariocheck.StillTried)(s)
		}), map[string]verify.Verdict{"AC5": fail}, scenariocheck.DeadAtOnce},
		{"another's ticket", edit("duplicate-events", finds(fail, "content-and-recipient")), map[string]verify.Verdict{"AC1": fail}, "content-and-recipient"},
		{"twice in the combined test", edit("whole-flood/at-most-once", finds(fail, "duplicates-explained")), map[string]verify.Verdict{combinedID: fail}, "duplicates-explained"},
		{"a check of AC6 in the combined test", edit("whole-flood/idempotent-http", finds(fail, "flood-is-accepted")), map[string]verify.Verdict{combinedID: fail}, "flood-is-accepted"},
		{"a check of the combined test in AC6", edit("marketing-flood/at-least-once", finds(fail, "duplicates-explained")), map[string]verify.Verdict{"AC6": fail}, "duplicates-explained"},
		{"half of the combined test is missing", gone("whole-flood/idempotent-http"), map[string]verify.Verdict{combinedID: invalid}, "no variant whole-flood/idempotent-http"},
		{"a variant is missing", gone("dlq-replay/at-least-once"), map[string]verify.Verdict{"AC7": invalid}, "the run holds no variant dlq-replay/at-least-once"},
		{"one variant of two is missing", gone("kill-mid-send/at-most-once"), map[string]verify.Verdict{"AC3": invalid}, "the run holds no variant kill-mid-send/at-most-once"},
		{"a shared variant is missing", gone("smtp-rejects-all/at-least-once"), map[string]verify.Verdict{"AC4": invalid, "AC8": invalid}, ""},
		{"a variant proves nothing", edit("duplicate-events", finds(invalid, "assurance")), map[string]verify.Verdict{"AC1": invalid, "AC2": invalid}, ""},
		{"the harness failed", edit("permanent-errors", finds(broken, "harness")), map[string]verify.Verdict{"AC5": broken}, ""},
		{"a variant that broke at its start", edit("smtp-rejects-all", func(s *summary.Scenario) {
			*s = summary.Scenario{Name: s.Name, Policy: s.Policy, Dir: s.Dir}
			finds(broken, "harness")(s)
		}), map[string]verify.Verdict{"AC4": broken, "AC8": broken}, "harness"},
		{"still moving at the time limit", edit("dlq-replay", finds(unknown, "quiesced")), map[string]verify.Verdict{"AC7": unknown}, ""},
		{"a fail outweighs an invalid run", edit("dlq-replay", func(s *summary.Scenario) {
			finds(invalid, "assurance")(s)
			finds(fail, "duplicates-explained")(s)
		}), map[string]verify.Verdict{"AC7": fail}, "duplicates-explained"},
		{"skipped is not passed", edit("dlq-replay", func(s *summary.Scenario) { s.Verdict = skipped }), map[string]verify.Verdict{"AC7": skipped}, "variant dlq-replay/at-least-once is skipped"},
		{"a verdict without a finding", edit("smtp-rejects-all", func(s *summary.Scenario) { s.Verdict = fail }), map[string]verify.Verdict{"AC4": fail, "AC8": fail}, ""},
		{"an invariant that looked at nothing", edit("permanent-errors", func(s *summary.Scenario) {
			for i := range s.Invariants {
				if s.Invariants[i].Name == scenariocheck.DeadAtOnce {
					s.Invariants[i].Looked = 0
				}
			}
		}), map[string]verify.Verdict{"AC5": invalid}, "had nothing to look at"},
		{"an invariant that was skipped", edit("duplicate-events", func(s *summary.Scenario) {
			for i := range s.Invariants {
				if s.Invariants[i].Name == "quorum-queues" {
					s.Invariants[i].Skipped = "the broker's queues were not recorded"
				}
			}
		}), map[string]verify.Verdict{"AC2": invalid}, "were not recorded"},
		{"an invariant that is not there", edit("dlq-replay", func(s *summary.Scenario) { s.Invariants = nil }), map[string]verify.Verdict{"AC7": invalid}, "was not evaluated"},
		{
			"shortened delays", edit("smtp-rejects-all", func(s *summary.Scenario) { s.RetryDelays = []time.Duration{time.Second} }),
			map[string]verify.Verdict{"AC4": skipped, "AC8": skipped},
			"the delays were 1s, and only 10s, 1m, 5m decide it",
		},
		{"shortened delays hide no failure", edit("smtp-rejects-all", func(s *summary.Scenario) {
			s.RetryDelays = []time.Duration{time.Second}
			finds(fail, "exact-attempts")(s)
		}), map[string]verify.Verdict{"AC4": fail, "AC8": skipped}, "exact-attempts"},
		{"nothing was run", func(sum *summary.Run) { sum.Scenarios = nil }, nothing, "the run holds no variant"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			sum := passedGate(t)
			c.change(&sum)
			g := DecideGate(sum, Criteria(), again)
			got, worst, first := map[string]verify.Verdict{}, pass, ""
			for _, k := range g.Criteria {
				worst = verify.Worse(worst, k.Verdict)
				if k.Verdict == pass {
					require.Empty(t, k.Reason)
					continue
				}
				got[k.ID] = k.Verdict
				require.NotEmpty(t, k.Reason, k.ID)
				if first == "" {
					first = k.Reason
				}
			}
			require.Equal(t, c.want, got)
			require.Contains(t, first, c.says)
			require.Equal(t, worst, g.Verdict)
			require.Equal(t, strings.HasPrefix(c.name, "shortened delays"), g.Short)
		})
	}
}

func TestOnlySomeCriteriaAreDecidedFromTheirOwnVariants(t *testing.T) {
	t.Parallel()
	some, err := ChooseCriteria(Criteria(), []string{"ac7", "AC5"})
	require.NoError(t, err)
	chosen := GateScenarios(All(Draw{}), some)
	require.Equal(t, []string{"permanent-errors", "dlq-replay"}, list(chosen))
	g := DecideGate(passedGate(t), some, again)
	require.Len(t, g.Criteria, 2)
	require.Equal(t, verify.Pass, g.Verdict)

	_, err = ChooseCriteria(Criteria(), []string{"AC9"})
	require.ErrorContains(t, err, `no criterion is called "AC9"; there are AC1, AC2, AC3, AC4, AC5, AC6, AC7, AC8, COMBINED`)
}

func TestAGateIsDecidedAgainFromItsSummary(t *testing.T) {
	t.Parallel()
	some, err := ChooseCriteria(Criteria(), []string{"AC1", "AC2"})
	require.NoError(t, err)
	sum := passedGate(t)
	g := DecideGate(sum, some, again)
	g.Only, sum.Gate = []string{"AC1", "AC2"}, &g
	second, err := decideGateAgain(sum)
	require.NoError(t, err)
	require.Equal(t, g, *second)

	// What the evidence says now counts, not what was said before.
	editVariant(&sum, "duplicate-events", finds(verify.Fail, "one-row-per-key"))
	second, err = decideGateAgain(sum)
	require.NoError(t, err)
	require.Equal(t, verify.Fail, criterion(t, *second, "AC1").Verdict)
}

func TestAGateSavedWithoutTheCombinedTestKeepsItsVerdict(t *testing.T) {
	t.Parallel()
	sum := passedGate(t)
	today := DecideGate(sum, Criteria(), again)
	sum.Scenarios = slices.DeleteFunc(sum.Scenarios, func(s summary.Scenario) bool {
		return slices.Contains(criterion(t, today, combinedID).Variants, s.Name+"/"+s.Policy)
	})
	earlier := DecideGate(sum, Criteria()[:8], again)
	require.Equal(t, verify.Pass, earlier.Verdict)

	sum.Gate = &earlier
	second, err := decideGateAgain(sum)
	require.NoError(t, err)
	require.Equal(t, earlier, *second)

	sum.Gate = &today
	second, err = decideGateAgain(sum)
	require.NoError(t, err)
	require.Equal(t, verify.Invalid, second.Verdict, "a gate that had the line needs its variants")
}

func TestCriteriaAreBusyOnlyIfNothingElseIsWrong(t *testing.T) {
	t.Parallel()
	ranBusy := func(s *summary.Scenario) { s.Machine = "the machine was late" }
	missedLimit := func(s *summary.Scenario) {
		finds(verify.Invalid, scenariocheck.UntouchedStayFast)(s)
		s.Findings[0].Limit = true
	}
	type changes = []func(*summary.Scenario)
	for name, c := range map[string]struct {
		replay changes // of AC7's variant
		want   []string
	}{
		"another passed":                 {changes{ranBusy}, []string{combinedID}},
		"another is invalid and busy":    {changes{ranBusy, finds(verify.Invalid, "assurance")}, []string{"AC7", combinedID}},
		"another is invalid but quiet":   {changes{finds(verify.Invalid, "assurance")}, nil},
		"another failed while it's busy": {changes{ranBusy, finds(verify.Fail, "nothing-lost")}, nil},
	} {
		sum := passedGate(t)
		editVariant(&sum, "whole-flood/at-most-once", missedLimit)
		for _, change := range c.replay {
			editVariant(&sum, "dlq-replay", change)
		}
		require.Equal(t, c.want, DecideGate(sum, Criteria(), again).Busy, name)
	}
}

func TestEachCriterionNamesItsScenarioAndItsChecks(t *testing.T) {
	t.Parallel()
	for _, c := range Criteria() {
		chosen, err := Select(All(Draw{}), []string{strings.ToLower(c.ID)})
		require.NoError(t, err, c.ID)
		require.Len(t, chosen, len(c.parts()))
		for _, part := range c.parts() {
			i := slices.Index(list(chosen), part.Scenario)
			require.NotEqual(t, -1, i, part.Scenario)
			for _, v := range chosen[i].Variants {
				require.Subset(t, chosen[i].For(v, 1).Checks, part.By, c.ID)
			}
		}
	}
	require.True(t, AsksForRealDelays([]string{"duplicate-events", "ac4"}))
	require.False(t, AsksForRealDelays([]string{"smtp-rejects-all", "ac3"}))
}

func TestAC8NeedsBothKindsOfOutage(t *testing.T) {
	t.Parallel()
	ac8, err := ChooseCriteria(Criteria(), []string{"AC8"})
	require.NoError(t, err)
	passed := func(name string, checks []string) summary.Scenario {
		s := summary.Scenario{Name: name, Policy: "at-least-once", Verdict: verify.Pass, RetryDelays: realDelays()}
		for _, check := range checks {
			s.Invariants = append(s.Invariants, verify.Checked{Name: check, Looked: 1})
		}
		return s
	}
	decide := func(format int, all ...summary.Scenario) verify.Verdict {
		return DecideGate(summary.Run{Format: format, Scenarios: all}, ac8, func(string) string { return "" }).Verdict
	}
	rejects, refuses := passed(ac8[0].Scenario, ac8[0].By), passed(refusedName, ac8[0].AlsoBy)
	require.Equal(t, verify.Pass, decide(summary.Format, rejects, refuses))
	require.Equal(t, verify.Invalid, decide(summary.Format, rejects))
	require.Equal(t, verify.Pass, decide(0, rejects), "the gate of an earlier release keeps its verdict")
	refuses.Verdict, refuses.Findings = verify.Fail, []verify.Finding{{Invariant: scenariocheck.IdleWhileRefused, Verdict: verify.Fail}}
	require.Equal(t, verify.Fail, decide(summary.Format, rejects, refuses))
}

func TestAGateSavedWithoutTheFailureScenariosKeepsItsVerdict(t *testing.T) {
	t.Parallel()
	sum := passedGate(t)
	today := DecideGate(sum, Criteria(), again)
	variants := criterion(t, today, faultsID).Variants
	require.Equal(t, []string{
		"cancel-races/at-least-once", "malformed-events/at-least-once", "expired-lease/at-least-once", "queue-leader-lost/at-least-once",
	}, variants)
	sum.Scenarios = slices.DeleteFunc(sum.Scenarios, func(s summary.Scenario) bool { return slices.Contains(variants, s.Name+"/"+s.Policy) })
	earlier := DecideGate(sum, Criteria()[:9], again)
	for saved, want := range map[*summary.Gate]verify.Verdict{&earlier: verify.Pass, &today: verify.Invalid} {
		sum.Gate = saved
		second, err := decideGateAgain(sum)
		require.NoError(t, err)
		require.Equal(t, want, second.Verdict)
	}
}

func TestALineHasTheReasonAndTheEvidenceOfItsWorstVariant(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ id, variant, check, evidence string }{
		{"AC3", "kill-mid-send/at-most-once", runner.NoHang, "kill-mid-send-at-most-once/history.jsonl"},
		{faultsID, "expired-lease", runner.NoHang, "expired-lease-at-least-once/history.jsonl"},
		{"AC2", "dlq-replay", "quorum-queues", "dlq-replay-at-least-once/queues.txt"},
	} {
		sum := passedGate(t)
		editVariant(&sum, c.variant, finds(verify.Fail, c.check))
		editVariant(&sum, c.variant, finds(verify.Fail, "nothing-lost"))
		line := criterion(t, DecideGate(sum, Criteria(), again), c.id)
		require.Contains(t, line.Reason, c.check)
		require.Equal(t, c.evidence, line.Evidence[0])
	}
}

func TestAPassAtTheSecondTrySaysSoWithTheFirstReason(t *testing.T) {
	t.Parallel()
	for id, variant := range map[string]string{"AC3": "kill-mid-send/at-most-once", faultsID: "expired-lease/at-least-once"} {
		sum := passedGate(t)
		editVariant(&sum, variant, func(s *summary.Scenario) {
			s.First = &summary.Scenario{}
			finds(verify.Invalid, runner.NoHang)(s.First)
		})
		g := DecideGate(sum, Criteria(), again)
		require.Regexp(t, "^"+id+" pass  "+variant+" passed at the second try: .*no-hang: planted", reports.GateLine(criterion(t, g, id)))
		require.Empty(t, criterion(t, g, "AC1").SecondTries)
	}
}

func TestABusyVariantThatPassedExcusesNoOther(t *testing.T) {
	t.Parallel()
	sum := passedGate(t)
	editVariant(&sum, "cancel-races", func(s *summary.Scenario) { s.Machine = "the machine was full" })
	editVariant(&sum, "queue-leader-lost", finds(verify.Invalid, "assurance"))
	require.Empty(t, DecideGate(sum, Criteria(), again).Busy)
}
