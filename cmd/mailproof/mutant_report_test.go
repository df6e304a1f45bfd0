//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func failedBy(names ...string) summary.Run {
	sum := summary.Run{Verdict: verify.Fail, Scenarios: []summary.Scenario{{}}}
	for _, n := range names {
		sum.Scenarios[0].Findings = append(sum.Scenarios[0].Findings,
			verify.Finding{Invariant: n, Verdict: verify.Fail, Key: "ticket:1", Text: "was seen by " + n})
	}
	return sum
}

func TestWhatBecomesOfADefect(t *testing.T) {
	t.Parallel()
	m := mutants.Mutant{Name: "auto-ack", Scenario: "kill-mid-send/at-least-once", Invariant: "nothing-lost"}
	for _, c := range []struct {
		name, result string
		verdict      verify.Verdict
		sum          summary.Run
		err          error
	}{
		{"found by its invariant", caught, verify.Pass, failedBy("nothing-lost"), nil},
		{"found by its invariant and by others before it", caught, verify.Pass, failedBy("quiesced", "nothing-lost"), nil},
		{"found by another", caughtByAnother, verify.Fail, failedBy("quiesced"), nil},
		{"not found", survived, verify.Fail, summary.Run{Verdict: verify.Pass}, nil},
		{"a run that proves nothing", "run is invalid", verify.Invalid, summary.Run{Verdict: verify.Invalid}, nil},
		{"a build that fails", notPlanted, verify.HarnessError, summary.Run{}, errors.New("try.go:15: imported and not used")},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			k := evaluateMutant(m, c.sum, c.err)
			require.Equal(t, c.result, k.result)
			require.Equal(t, c.verdict, k.verdict)
			require.Equal(t, c.verdict, mutantReport{k}.verdict())

			const repeat = "runs again alone"
			require.NotContains(t, mutantReport{k}.markdown(7), repeat)
			k.parallel = true
			require.Equal(t, c.verdict == verify.Invalid, strings.Contains(mutantReport{k}.markdown(7), repeat))
		})
	}
}

func TestMutantReportFitsTheScreen(t *testing.T) {
	t.Parallel()
	all, err := mutants.All()
	require.NoError(t, err)
	var x mutantReport
	for _, m := range all {
		sum := failedBy("quiesced", m.Invariant)
		sum.Scenarios[0].Findings[1].Text = strings.Repeat("the timeline of an email that was sent twice, ", 8)
		k := evaluateMutant(m, sum, nil)
		k.seconds = 1234
		x = append(x, k)
	}
	x = append(x, evaluateMutant(mutants.Mutant{Name: "broken", Scenario: "duplicate-events/at-least-once", Invariant: "duplicates-explained"}, summary.Run{},
		errors.New("build the system: exit status 1\nworker/try.go:15:2: imported and not used")))
	for line := range strings.SplitSeq(x.text(), "\n") {
		require.LessOrEqual(t, utf8.RuneCountInString(line), reportWidth, line)
	}
	require.Contains(t, x.text(), "imported and not used", "a compile error is told")
	require.Contains(t, x.text(), "also: quiesced")

	dir := filepath.Join(t.TempDir(), "mutants")
	require.NoError(t, x.save(dir, 7))
	body, err := os.ReadFile(filepath.Join(dir, summaryName))
	require.NoError(t, err)
	for _, m := range all {
		require.Contains(t, string(body), "**"+m.Name+"**: "+m.Invariant+": ticket:1")
	}
	require.Contains(t, string(body), "seed 7")
	require.Contains(t, string(body), "| broken |")
}

func TestAMutantIsRunAgainByItsName(t *testing.T) {
	t.Parallel()
	m := mutantsFlags{seed: 7}
	f := chaosFlags{scenarios: []string{"kill-mid-send/at-least-once"}, overlay: "gone.json", seed: 7, command: func(...string) string { return m.again("mailproof", "auto-ack") }}
	require.Equal(t, "mailproof mutants auto-ack --seed 7", f.again("mailproof", "kill-mid-send/at-least-once"))
	m.search = time.Minute
	require.Equal(t, "mailproof mutants --search 1m0s --seed 7", m.again("mailproof"))
}

// A defect that its invariant finds must also turn the gate's line red.
func TestADefectMustTurnItsCriterionRed(t *testing.T) {
	t.Parallel()
	m := mutants.Mutant{Name: "requeue-on-error", Scenario: "smtp-rejects-all/at-least-once", Invariant: "no-hot-loop", Criterion: "AC8"}
	run := func(invariant string) summary.Run {
		sum := failedBy(invariant)
		sum.Scenarios[0].Name, sum.Scenarios[0].Policy, sum.Scenarios[0].Verdict = "smtp-rejects-all", "at-least-once", verify.Fail
		return sum
	}
	k := evaluateMutant(m, run("no-hot-loop"), nil)
	require.Equal(t, caught, k.result)
	require.Contains(t, k.line, "AC8 fail")
	require.Contains(t, mutantReport{k}.text(), "gate: AC8 fail")

	m.Criterion, m.Invariant = "AC8", "exact-attempts" // which speaks for AC4 alone
	k = evaluateMutant(m, run("exact-attempts"), nil)
	require.Equal(t, gateGreen, k.result)
	require.Equal(t, verify.Fail, k.verdict)
}

func TestResumeSkipsOnlyWhatTheSameSeedHasEvaluated(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	m := mutants.Mutant{Name: "auto-ack", Scenario: "kill-mid-send/at-least-once", Invariant: "nothing-lost"}
	evaluated := func(resume bool, seed uint64) bool {
		p := planter{flags: mutantsFlags{resume: resume, seed: seed, out: out}}
		k, ok := p.finished(m)
		require.Equal(t, ok, k.result == caught)
		return ok
	}
	write := func(sum summary.Run) {
		dir := filepath.Join(out, m.Name, string(sum.Verdict))
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, reports.Write(dir, sum))
		require.NoError(t, linkLatest(dir))
	}
	require.False(t, evaluated(true, 7), "it was never run")

	sum := failedBy("nothing-lost")
	sum.Seed = 7
	write(sum)
	require.True(t, evaluated(true, 7))
	require.False(t, evaluated(true, 8), "another workload")
	require.False(t, evaluated(false, 7), "nobody asked for that")

	write(summary.Run{Verdict: verify.Undecided, Seed: 7})
	require.False(t, evaluated(true, 7), "that run says nothing")
}

func TestOnlyASurvivorGetsASecondSeed(t *testing.T) {
	t.Parallel()
	found := mutantResult{result: caught, verdict: verify.Pass}
	missed := mutantResult{result: survived, verdict: verify.Fail}
	for want, runs := range map[string][]mutantResult{
		"caught":              {found},
		"found by another":    {{result: caughtByAnother, verdict: verify.Fail}},
		"caught (2nd seed)":   {missed, found},
		"SURVIVED (2nd seed)": {missed, missed},
	} {
		got := trySeeds(7, func(seed uint64) mutantResult { return runs[seed-7] })
		require.Equal(t, want, got.result)
		require.Equal(t, runs[len(runs)-1].verdict, got.verdict, want)
	}
}

func TestMutantsRunOneAtATimeWhereTwoWouldFillTheMachine(t *testing.T) {
	t.Parallel()
	for cores, want := range map[int]int{1: 1, 2: 1, 3: 1, 4: 2, 64: 2} {
		require.Equal(t, want, defectsAtOnce(cores), "%d cores", cores)
	}
}
