package runner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner/queue"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func TestVariantsAreAdmittedByTheirCost(t *testing.T) {
	costing := func(name string, bookings int, cores float64) Scenario {
		s := named(name, bookings)
		s.Cost = cores
		return s
	}
	// The machine looks idle whenever it is asked, as it does before a load has built up.
	idle := func(r *Runner) {
		r.Queue = queue.New(queue.Capacity{Jobs: 4, Cores: 1.8, HasRoom: func(context.Context) bool { return true }})
	}
	sum, seen := runAll(t, t.TempDir(), idle, costing("heavy", 1000, 1), costing("heavy too", 900, 1), costing("light", 20, 0.4), costing("too heavy", 20, 3))
	require.Equal(t, verify.Pass, sum.Verdict, "%v", sum.Scenarios)
	require.Equal(t, []string{"heavy"}, seen.beside["light"], "it fits beside one, and passes the one that does not fit")
	require.Empty(t, seen.beside["too heavy"])
}

// finding is a scenario whose n-th run ends with the n-th verdict.
func finding(verdicts ...verify.Verdict) Scenario {
	s, runs := named("finding", 20), 0
	s = s.With(func(s *Setup) {
		s.Faults = func(env *Env) []faults.Fault {
			runs++
			switch verdicts[runs-1] {
			case verify.Fail:
				env.Findings.Breach("on-time", "", "planted")
			case verify.Invalid, verify.Undecided, verify.HarnessError:
				env.Findings.find(verdicts[runs-1], "on-time", "", "planted")
			}
			return nil
		}
	})
	return s
}

func TestAVariantWithoutAVerdictRunsAgainAlone(t *testing.T) {
	for name, runs := range map[string][]verify.Verdict{
		"the others were the cause":      {verify.Invalid, verify.Pass},
		"it misses the limit alone too":  {verify.Invalid, verify.Fail},
		"the machine cannot decide":      {verify.Invalid, verify.Invalid},
		"it was still busy":              {verify.Undecided, verify.Pass},
		"a failure is not repeated":      {verify.Fail},
		"nor is a defect of the harness": {verify.HarnessError},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			sum, seen := runAll(t, dir, nil, finding(runs...), named("other", 200))
			require.Len(t, seen.all, len(runs)+1)
			require.Equal(t, []string{"other"}, seen.beside["finding"], "only its first run has company")
			require.NoError(t, reports.Write(dir, sum))
			again, err := evaluateAgain(dir)
			require.NoError(t, err)
			for _, sum := range []summary.Run{sum, again} {
				require.Equal(t, runs[len(runs)-1], sum.Verdict, "%v", sum.Scenarios)
				require.Len(t, sum.Scenarios, 2)
				if first := sum.Scenarios[0].First; len(runs) == 1 {
					require.Nil(t, first)
				} else {
					require.Equal(t, runs[0], first.Verdict)
					require.FileExists(t, filepath.Join(dir, first.Dir, evidence.FileName))
				}
			}
		})
	}
}

func TestAVariantThatRanAloneIsNotRepeated(t *testing.T) {
	sum, seen := runAll(t, t.TempDir(), func(r *Runner) { r.Queue = nil }, finding(verify.Invalid), named("other", 200))
	require.Equal(t, verify.Invalid, sum.Verdict)
	require.Len(t, seen.all, 2)
}

func TestOnlyATimeoutOfTheHarnessMayComeFromOtherVariants(t *testing.T) {
	for err, want := range map[error]bool{context.DeadlineExceeded: true, errors.New("no such table"): false} {
		require.Equal(t, want, mayBeCrowded(summary.Scenario{Verdict: verify.HarnessError, Findings: []verify.Finding{harnessError(err)}}), err)
	}
}

func TestARunThatEndsBeforeTheRepeatIsResumed(t *testing.T) {
	dir := t.TempDir()
	var saved []summary.Run
	runAll(t, dir, func(r *Runner) { r.Save = func(s summary.Run) { saved = append(saved, s) } }, finding(verify.Invalid, verify.Pass), named("other", 200))
	before := saved[len(saved)-2]
	require.Equal(t, verify.Undecided, before.Verdict)
	require.Equal(t, 1, before.Left)
	require.NoError(t, reports.Write(dir, before))
	chosen := []Scenario{finding(verify.Pass), named("other", 200)}
	earlier, err := Evaluator{}.Resume(dir, chosen)
	require.NoError(t, err)
	resumed, seen := runAll(t, dir, func(r *Runner) { r.Earlier = earlier }, chosen...)
	require.Equal(t, verify.Pass, resumed.Verdict)
	require.Equal(t, []string{"finding"}, seen.all)
}

func TestTheEvidenceOfTheFirstRunIsEvaluatedAgainToo(t *testing.T) {
	dir := t.TempDir()
	sum, _ := runAll(t, dir, nil, finding(verify.Invalid, verify.Pass), named("other", 200))
	require.NoError(t, reports.Write(dir, sum))
	require.NoError(t, os.Remove(filepath.Join(dir, sum.Scenarios[0].First.Dir, evidence.FileName)))
	again, err := evaluateAgain(dir)
	require.NoError(t, err)
	require.Equal(t, verify.HarnessError, again.Verdict)
}

func TestTheSearchIsPartOfTheVerdict(t *testing.T) {
	for _, v := range []verify.Verdict{verify.Pass, verify.Undecided, verify.Fail} {
		dir := t.TempDir()
		sum, _ := runAll(t, dir, func(r *Runner) { r.Earlier.Search = &summary.Search{Verdict: v} }, named("only", 20))
		require.Equal(t, v, sum.Verdict)
		require.NoError(t, reports.Write(dir, sum))
		again, err := evaluateAgain(dir)
		require.NoError(t, err)
		require.Equal(t, v, again.Verdict)
	}
}
