package search

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func fullMenu() apptest.Menu {
	return apptest.Menu{
		Faults:    slices.DeleteFunc(faults.All(), func(k faults.Kind) bool { return k.Once == nil }),
		Processes: []string{"web", "worker"}, Services: []string{"redis"}, Customers: 8, Emails: 8, Copies: true,
	}
}

func TestEachDrawnScheduleOfAnApplicationCanBeSavedAndRun(t *testing.T) {
	t.Parallel()
	m, seen, path := fullMenu(), map[string]bool{}, filepath.Join(t.TempDir(), FileName)
	for seed := range uint64(60) {
		s := DrawFor(m, seed)
		require.Equal(t, s, DrawFor(m, seed))
		require.NoError(t, m.Fits(s))
		require.NoError(t, writeJSON(path, s))
		loaded, err := record.LoadSchedule(path)
		require.NoError(t, err)
		require.Equal(t, s, loaded)
		for _, l := range s.Links() {
			seen[l.Name] = true
		}
	}
	require.Len(t, seen, len(m.Faults))
}

// simulated is an application whose result a function gives for each chain. All faults take effect, unless it is idle.
type simulated struct {
	verdict func(faults.Chain) verify.Verdict
	idle    bool
}

func (s simulated) Run(_ context.Context, plan record.Schedule, _ string) (t apptest.Tried, _ error) {
	time.Sleep(20 * time.Second) // of synctest
	t.Result.Verdict = verify.Pass
	for _, c := range plan.Chains {
		var met faults.Met
		for _, l := range c.Faults {
			met.Faults = append(met.Faults, faults.Struck{Link: l})
		}
		if t.Result.Verdict = verify.Worse(t.Result.Verdict, s.verdict(c)); !s.idle {
			t.Chains = append(t.Chains, met)
		}
	}
	return t, nil
}

func (simulated) Keep(t *apptest.Tried, _, command string) error {
	t.Result.Command = command // the tests' command is the path
	return os.MkdirAll(filepath.Dir(command), 0o755)
}

func (simulated) Conclude(kept ...apptest.Tried) result.Application {
	a := result.Application{Verdict: verify.Pass}
	for _, t := range kept {
		a.Verdict, a.Faults = t.Result.Verdict, append(a.Faults, t.Result)
	}
	return a
}

func searched(t *testing.T, s simulated) (res result.Application) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := Application{Subject: s, Menu: fullMenu(), Dir: dir, Seed: 1, Parallel: 2, Say: func(string) {}, Again: func(path string) string { return path }}
		require.NoError(t, a.Run(t.Context(), time.Hour))
		require.NoError(t, a.Shrink(t.Context(), time.Hour))
		res = a.Report()
	})
	return res
}

func TestTheSearchOfAnApplicationKeepsOnlyTheTwoFaultsThatMatter(t *testing.T) {
	t.Parallel()
	res := searched(t, simulated{verdict: func(c faults.Chain) verify.Verdict {
		i := slices.IndexFunc(c.Faults, func(l faults.Link) bool { return l.Name == "rejected-once" })
		if len(c.Faults) > 1 && i >= 0 && slices.ContainsFunc(c.Faults[i:], func(l faults.Link) bool { return l.Name == faults.KilledAfterStep }) {
			return verify.Fail
		}
		return verify.Pass
	}})
	require.Equal(t, verify.Fail, res.Verdict)
	saved, err := record.LoadSchedule(res.Search.Command)
	require.NoError(t, err)
	require.Equal(t, "rejected-once + killed-after-step", saved.String())
	require.Contains(t, res.Search.Story, "10 of 10")
}

func TestTheSearchOfAnApplicationPassesOnlyIfItHasShownSomething(t *testing.T) {
	t.Parallel()
	always := func(v verify.Verdict) func(faults.Chain) verify.Verdict {
		return func(faults.Chain) verify.Verdict { return v }
	}
	require.Equal(t, verify.Pass, searched(t, simulated{verdict: always(verify.Pass)}).Verdict)
	require.Equal(t, verify.Undecided, searched(t, simulated{verdict: always(verify.Invalid), idle: true}).Verdict)
	require.Equal(t, verify.Undecided, searched(t, simulated{verdict: func(c faults.Chain) verify.Verdict {
		return map[bool]verify.Verdict{true: verify.Undecided, false: verify.Pass}[c.Faults[0].Name == "paused"]
	}}).Verdict)
}
