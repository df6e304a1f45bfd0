package apptest

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/parallel"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/usage"
	"mailproof/harness/verify"
	"mailproof/internal/sleep"
)

func TestABusyMachineExplainsNoLossOfASenderThatHadTheCPU(t *testing.T) {
	lost := result.Fault{Verdict: verify.Fail, Expected: 20, Arrived: 19, Lost: 1}
	for name, c := range map[string]struct {
		result  result.Fault
		each    pressure
		within  time.Duration
		doubted bool
	}{
		"an idle sender":                  {lost, crowded, time.Minute, false},
		"a sender that waits for the CPU": {lost, starved, time.Minute, true},
		"a short wait":                    {lost, crowded, 5 * time.Second, true},
		"a job that pending counts":       {result.Fault{Verdict: verify.Undecided, Expected: 20, Arrived: 19, Late: 1}, crowded, time.Minute, false},
		"an email that came late":         {result.Fault{Verdict: verify.Fail, Expected: 20, Arrived: 20, Late: 1}, crowded, time.Minute, true},
		"a fault without effect":          {result.Fault{Verdict: verify.Invalid}, crowded, time.Minute, true},
	} {
		ticks := slices.Repeat([]pressure{c.each}, int(c.within/parallel.Tick))
		require.Equal(t, c.doubted, doubt(c.result, ticks, c.within) != "", name)
	}
}

// losing runners lose an email under each fault, in a minute. The machine is full while too many of them run.
type losing struct {
	dir     string
	lost    record.Record
	tooMany int
	mu      sync.Mutex
	running int
	// beside has the number of other runs at the beginning of each run of a fault.
	beside map[string][]int
	// calm is true once the first runs have all ended.
	calm bool
}

func (l *losing) Do(ctx context.Context, t parallel.Task, _ func(string)) parallel.Outcome {
	l.mu.Lock()
	l.beside[t.Fault] = append(l.beside[t.Fault], l.running)
	l.running++
	l.mu.Unlock()
	sleep.For(ctx, time.Minute+parallel.Tick/2)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	if l.running == 0 {
		l.calm = true
	}
	r := l.lost
	r.Fault = t.Fault
	return parallel.Outcome{Record: r, Err: os.MkdirAll(filepath.Join(l.dir, t.Fault), 0o755)}
}

func (l *losing) Close() error { return nil }

// crowdedTest runs three faults that lose an email. If calmsDown, only their first runs fill the machine.
func crowdedTest(t *testing.T, saved fixture.Saved, calmsDown bool, change func(*scheduler)) (*losing, result.Application) {
	t.Helper()
	l := &losing{lost: saved.Records[0], tooMany: 3, beside: map[string][]int{}}
	l.lost.Steps = nil // the clock was not moved
	s := new(pretended).scheduler(t, func() usage.Load {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.running < l.tooMany || (l.calm && calmsDown) {
			return quietMachine()
		}
		return usage.Load{Own: 2}
	})
	l.dir, s.first = s.Dir, l
	s.newRunner = func(string, bool) (parallel.Runner, error) { return l, nil }
	s.learned, s.File.Within = saved.Learned, time.Minute
	change(s)
	require.NoError(t, s.judgeWith(nil))
	faults, err := choose([]string{"reply-lost", "disconnected", "rejected-once"})
	require.NoError(t, err)
	require.NoError(t, s.runFaults(t.Context(), faults, 3))
	return l, s.conclude(faults)
}

func TestRepeats(t *testing.T) {
	saved := fixture.ReadCase(t, "judge/testdata/records/dual-write.json.gz")
	updates := func(s *scheduler) { s.UpdateBaseline = func([]record.Known) error { return nil } }
	for name, c := range map[string]struct {
		calmsDown   bool
		change      func(*scheduler)
		beside      []int // the runs of the last fault
		unconfirmed int
	}{
		"run side by side":                           {true, func(*scheduler) {}, []int{2, 2}, 0},
		"run alone if the machine is full again":     {false, updates, []int{2, 2, 0}, 0},
		"end with the first confirmed failure":       {false, func(*scheduler) {}, []int{2, 2}, 2},
		"are left out if the test fails in any case": {true, func(s *scheduler) { s.failed = true }, []int{2}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, res := crowdedTest(t, saved, c.calmsDown, c.change)
				require.Equal(t, c.beside, l.beside["rejected-once"])
				require.Equal(t, verify.Fail, res.Verdict)
				checked, err := Check(l.dir)
				require.NoError(t, err)
				for _, r := range []result.Application{res, checked} {
					require.Len(t, r.Faults, 3)
					marked := slices.DeleteFunc(r.Faults, func(f result.Fault) bool { return f.Unconfirmed == "" })
					require.Len(t, marked, c.unconfirmed)
				}
			})
		})
	}
}
