package apptest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/trial"
	"mailproof/apptest/usage"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
)

// pretended runners need a minute for each fault, and count what happens to them.
type pretended struct {
	started, closed, running atomic.Int32
	failing                  string // a fault that has an error beside others
	takesEffect              bool   // or each fault is skipped
}

type pretendedRunner struct {
	*pretended
	beside bool
}

func (r pretendedRunner) Do(ctx context.Context, t parallel.Task, progress func(string)) parallel.Outcome {
	progress("pretends")
	r.running.Add(1)
	defer r.running.Add(-1)
	if !sleep.For(ctx, time.Minute+parallel.Tick/2) {
		return parallel.Outcome{Err: ctx.Err()}
	}
	if r.beside && t.Fault == r.failing {
		return parallel.Outcome{Err: errors.New("address already in use")}
	}
	if r.takesEffect {
		return parallel.Outcome{Record: record.Record{Format: 1, Fault: t.Fault, Witness: "pretended"}}
	}
	return parallel.Outcome{Record: record.Record{Format: 1, Fault: t.Fault, Skipped: "pretended"}}
}

func (r pretendedRunner) Close() error {
	r.closed.Add(1)
	return nil
}

func (p *pretended) scheduler(t *testing.T, now func() usage.Load) *scheduler {
	return &scheduler{
		Config: Config{Dir: t.TempDir(), Begin: func(_, _ string) {}, Progress: func(string) {}, Done: func(result.Fault) {}},
		Jobs:   Jobs{Say: func(string) {}}, load: now, first: pretendedRunner{p, false},
		records: map[string]record.Record{}, repeats: map[string]*repeat{},
		newRunner: func(_ string, beside bool) (parallel.Runner, error) {
			p.started.Add(1)
			return pretendedRunner{p, beside}, nil
		},
	}
}

func quietMachine() usage.Load { return usage.Load{Free: 2} }

func TestRunsBeginWhenThereIsRoom(t *testing.T) {
	for name, c := range map[string]struct {
		jobs, most int
		each       float64       // cores that a run uses
		others     float64       // cores that other programs use
		cpu        time.Duration // of a fault-free run
	}{
		"waiting runs, all at once":          {jobs: 6, most: 6},
		"heavy runs that are still idle":     {jobs: 6, most: 2, cpu: 2 * time.Minute},
		"the same on a busy machine":         {jobs: 6, most: 1, cpu: 2 * time.Minute, others: 1},
		"heavy runs that then wait":          {jobs: 6, most: 4, cpu: 40 * time.Second},
		"no more than jobs":                  {jobs: 3, most: 3},
		"busy runs, one for each core":       {jobs: 6, most: 2, each: 1},
		"runs that never rest":               {jobs: 6, most: 5, each: 0.4},
		"waiting runs on a busy machine":     {jobs: 6, most: 6, others: 2},
		"busy runs on a busy machine, alone": {jobs: 6, most: 1, each: 1, others: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p pretended
				s := p.scheduler(t, func() usage.Load {
					own := c.each * float64(p.running.Load())
					return usage.Load{Own: own, Free: max(0, 2-own-c.others)}
				})
				s.admission.CPU = c.cpu
				require.NoError(t, s.runFaults(t.Context(), Faults()[:6], c.jobs))
				require.Len(t, s.records, 6)
				require.Equal(t, c.most, s.most)
				require.EqualValues(t, c.most, p.started.Load(), "services are used again")
				require.Equal(t, p.started.Load(), p.closed.Load())
			})
		})
	}
}

func TestFaultsRunByPriorityOrWithTheSlowestBesideTheQuickOnes(t *testing.T) {
	names := []string{"replies-lost", "rejected-after-dot", "stopped", "silent-connection", "step-fails", "reply-lost"}
	for jobs, want := range map[int][]string{
		1: {"reply-lost", "step-fails", "stopped", "rejected-after-dot", "replies-lost", "silent-connection"},
		2: {"reply-lost", "silent-connection", "step-fails", "stopped", "replies-lost", "rejected-after-dot"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := new(pretended).scheduler(t, quietMachine)
			var ended []string
			s.Done = func(f result.Fault) { ended = append(ended, f.Name) }
			chosen, err := choose(names)
			require.NoError(t, err)
			require.NoError(t, s.runFaults(t.Context(), chosen, jobs))
			require.Equal(t, want, ended)
		})
	}
}

func TestJobsThatTheCPUKeepsUnusedAreMentionedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		asked, said int
		now         usage.Load
	}{
		"a busy machine":  {asked: 2, said: 1, now: usage.Load{Own: 1}},
		"a quiet machine": {asked: 2, now: quietMachine()},
		"without --jobs":  {now: usage.Load{Own: 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, said := new(pretended).scheduler(t, func() usage.Load { return c.now }), 0
			s.Most, s.Say = c.asked, func(string) { said++ }
			require.NoError(t, s.runFaults(t.Context(), Faults()[:4], 2))
			require.Equal(t, c.said, said, name)
		})
	}
}

func TestAnUnfinishedTestReportsNoPass(t *testing.T) {
	saved := fixture.ReadCase(t, "judge/testdata/records/control.json.gz")
	s := new(pretended).scheduler(t, quietMachine)
	var got []verify.Verdict
	s.interim = func(now Interim) { got = append(got, now.Result.Verdict) }
	s.learned, s.chosen = saved.Learned, []trial.Fault{{Name: saved.Records[0].Fault}, {Name: saved.Records[1].Fault}}
	for i, f := range s.chosen {
		s.keep(f, saved.Records[i])
	}
	require.Equal(t, []verify.Verdict{verify.Undecided, verify.Pass}, got)
}

func TestAFaultWithAnErrorBesideOthersRunsAgainAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := Faults()[:3]
		p := pretended{failing: faults[0].Name}
		s := p.scheduler(t, quietMachine)
		require.NoError(t, os.Mkdir(filepath.Join(s.Dir, p.failing), 0o755))
		require.NoError(t, s.runFaults(t.Context(), faults, 3))
		res := s.conclude(faults)
		res.Faults = res.Faults[len(res.Faults)-len(faults):] // nothing was learned, which is a finding
		require.Equal(t, p.failing, res.Faults[0].Name, "the order is the usual one")
		require.Contains(t, res.Faults[0].Alone, "address already in use")
		require.Empty(t, res.Faults[1].Alone)
		require.DirExists(t, filepath.Join(s.Dir, p.failing+".beside"))
	})
}

func TestAnInterruptionBeginsNothingAndEndsEachJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pretended
		s := p.scheduler(t, quietMachine)
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		require.NoError(t, s.runFaults(ctx, Faults(), 2))
		require.Len(t, s.records, 2)
		require.EqualValues(t, 2, p.closed.Load())
		require.NotEmpty(t, s.conclude(Faults()).NotTested)
		require.Len(t, s.conclude(Faults()).Unfinished, len(Faults())-2)
	})
}

func TestOnlyWhatCrowdingCanCauseIsDoubted(t *testing.T) {
	for name, c := range map[string]struct {
		result  result.Fault
		doubted bool
	}{
		"pass":                       {result.Fault{Verdict: verify.Pass}, false},
		"a fault without effect":     {result.Fault{Verdict: verify.Invalid}, true},
		"late":                       {result.Fault{Verdict: verify.Undecided, Late: 1}, true},
		"not arrived in real time":   {result.Fault{Verdict: verify.Fail, Lost: 1}, true},
		"lost, with the clock moved": {result.Fault{Verdict: verify.Fail, Lost: 1, ClockMoved: true}, false},
		"refused for good":           {result.Fault{Verdict: verify.Fail, Lost: 1, Causes: []result.Cause{{ID: "request-refused"}}}, false},
		"a duplicate":                {result.Fault{Verdict: verify.Fail, Lost: 1, Avoidable: 1}, false},
		"an unavoidable duplicate":   {result.Fault{Verdict: verify.Fail, Unavoidable: 1}, false},
		"an unexpected email":        {result.Fault{Verdict: verify.Fail, Lost: 1, Unexpected: 1}, false},
	} {
		busy, calm := slices.Repeat([]pressure{crowded}, 10), make([]pressure, 10)
		require.Equal(t, c.doubted, doubt(c.result, slices.Concat(calm, busy), 10*parallel.Tick) != "", name)
		require.Empty(t, doubt(c.result, calm, 10*parallel.Tick), name)
		require.Equal(t, c.result.Verdict == verify.Invalid, doubt(c.result, slices.Concat(busy, calm), 10*parallel.Tick) != "", "%s, after a calm wait", name)
	}
}

func TestTheLastLineNamesWhatACrowdedRunMissed(t *testing.T) {
	saved := fixture.ReadCase(t, "judge/testdata/records/dual-write.json.gz")
	synctest.Test(t, func(t *testing.T) {
		s, first := new(pretended).scheduler(t, quietMachine), saved.Records[0]
		s.learned, s.File.Within, first.Steps = saved.Learned, time.Second, nil
		f := trial.Fault{Name: first.Fault}
		require.NoError(t, s.judgeWith(nil))
		require.NoError(t, s.settle(&attempt{fault: f, outcome: parallel.Outcome{Record: first}, ticks: []pressure{crowded}}))
		require.NoError(t, os.Mkdir(filepath.Join(s.Dir, f.Name), 0o755))
		require.NoError(t, s.runAlone(t.Context(), f))
		checked, err := Check(s.Dir)
		require.NoError(t, err)
		require.Contains(t, checked.Headline(), "had not arrived in a first run")
		require.Equal(t, checked.Headline(), s.conclude([]trial.Fault{f}).Headline())
	})
}
