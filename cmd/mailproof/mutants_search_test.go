//go:build linux

package main

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/mutants"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestOnlyASearchThatPassedHasASurvivor(t *testing.T) {
	t.Parallel()
	x := searchResults{{Diff: "-a\n", Ran: true}, {Diff: "-b\n"}, {}, {}, {Result: caught, Verdict: verify.Pass, Seconds: 21}, nil}
	x[0].notFound(summary.Search{Verdict: verify.Pass}, nil)
	x[1].notFound(summary.Search{Verdict: verify.Pass}, nil)
	x[2].notFound(summary.Search{Verdict: verify.Undecided}, nil)
	x[3].notFound(summary.Search{Verdict: verify.Pass}, errors.New("no Postgres"))
	require.Equal(t, "1 of 6 defects were caught, the median after 21 s; 2 survived, and no schedule needed the dropped code of 1; "+
		"no verdict for 2; 1 not run yet", x.conclusion())
	require.Equal(t, verify.Fail, x.verdict())
	require.Equal(t, verify.HarnessError, x[2:].verdict())
	require.Contains(t, x.markdown(mutantsFlags{draw: 6, search: time.Minute}), "  -b\n")
}

func TestASearchIsResumedOnlyFromTheSameKindOfRun(t *testing.T) {
	t.Parallel()
	f, d := mutantsFlags{out: t.TempDir(), seed: 7, quick: true}, defect{Mutant: mutants.Mutant{Name: "auto-ack"}}
	require.Nil(t, finishedSearch(f, d))
	dir, err := newRunDir(filepath.Join(f.out, d.Name), f.seed)
	require.NoError(t, err)
	r := &searchResult{Seed: 7, Result: caught, Verdict: verify.Pass, Quick: true}
	require.NoError(t, r.save(dir))
	require.Equal(t, r, finishedSearch(f, d))
	require.Nil(t, finishedSearch(mutantsFlags{out: f.out, seed: 8, quick: true}, d))
	require.Nil(t, finishedSearch(mutantsFlags{out: f.out, seed: 7}, d), "its time is not that of a search")
	r.Result = noVerdict
	require.NoError(t, r.save(dir))
	require.Nil(t, finishedSearch(f, d))
}

func TestAChangeThatNeverActedIsNotCaught(t *testing.T) {
	for ran, want := range map[bool]string{true: caught, false: failsUnchanged} {
		r := searchResult{Result: caught}
		r.needed(ran)
		require.Equal(t, want, r.Result)
	}
}
