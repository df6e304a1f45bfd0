//go:build linux

package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"compress/bzip2"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest"
	"mailproof/apptest/baseline"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
	"mailproof/scenarios"
)

// savedRun unpacks a run that a release has saved: see testdata/saved/README.md.
func savedRun(t *testing.T, name string) string {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", "saved", name+".zip"))
	require.NoError(t, err)
	defer func() { require.NoError(t, archive.Close()) }()
	const methodBzip2 = 12
	archive.RegisterDecompressor(methodBzip2, func(r io.Reader) io.ReadCloser { return io.NopCloser(bzip2.NewReader(r)) })
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
}

// exitOf runs a command line, and returns its exit code and all that it printed.
func exitOf(t *testing.T, args ...string) (int, string) {
	var out strings.Builder
	root := rootCommand("mailproof")
	root.SetOut(&out)
	root.SetErr(&out)
	code := exitCode(execute(t.Context(), root, args), &out)
	return code, out.String()
}

func contentsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		body, err := os.ReadFile(path)
		files[path] = string(body)
		return err
	}))
	return files
}

func TestLongSavedRunsOfTheReleasesKeepTheirVerdict(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	t.Parallel()
	for name, verdict := range map[string]verify.Verdict{
		"c153e2a-chaos": verify.Invalid, "c153e2a-gate": verify.Invalid, "c153e2a-fail": verify.Fail,
		"3ee7648-chaos": verify.Pass, "d26ea514-chaos": verify.Pass, "c6dccd07-chaos": verify.Pass, "2df4e90e-chaos": verify.Pass,
		"ecb38825-chaos": verify.Pass, "34a8cde4-chaos": verify.Pass, "1bd41e08-chaos": verify.Pass, "2d12db98-chaos": verify.Pass,
		"90a51c68-chaos": verify.Pass, "c3b956ae-chaos": verify.Pass, "97e9e85a-chaos": verify.Pass, "2f55f719-chaos": verify.Pass,
		"7a906158-chaos": verify.Pass, "7a906158-search": verify.Pass,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := savedRun(t, name)
			saved, err := summary.Read(dir)
			require.NoError(t, err)
			code, out := exitOf(t, "check", dir)
			require.Equal(t, verdict.ExitCode(), code, out)

			again, err := scenarios.EvaluateAgain(dir) // what check has written opens too
			require.NoError(t, err)
			require.Equal(t, saved.Verdict, again.Verdict)
			require.Equal(t, strings.HasSuffix(name, "gate"), again.Gate != nil)
			require.Len(t, again.Scenarios, len(saved.Scenarios))
			for i, then := range saved.Scenarios {
				now := again.Scenarios[i]
				then.Counts.Due = cmp.Or(then.Counts.Due, now.Counts.Due) // the first release did not count them
				require.Equal(t, []any{then.Name, then.Policy, then.Verdict, then.Counts}, []any{now.Name, now.Policy, now.Verdict, now.Counts})
				require.Len(t, now.Invariants, len(then.Invariants), then.Dir)
			}
		})
	}
}

func TestSavedRunsKeepWhatOnlyTheFirstReleaseChecked(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "c153e2a-gate")
	sum, err := summary.Read(dir)
	require.NoError(t, err)
	finding := verify.Finding{Invariant: "dead-at-once", Verdict: verify.Fail, Text: "tried twice"}
	sum.Scenarios[1].Findings = []verify.Finding{finding}
	require.NoError(t, reports.Write(dir, sum))
	again, err := scenarios.EvaluateAgain(dir)
	require.NoError(t, err)
	require.Equal(t, []verify.Finding{finding}, again.Scenarios[1].Findings)
	require.Equal(t, []verify.Verdict{verify.Fail, verify.Fail}, []verify.Verdict{again.Verdict, again.Gate.Criteria[1].Verdict})
}

func TestAGateOfTheFirstReleaseOpensAfterItWasWrittenAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sum, err := scenarios.EvaluateAgain(savedRun(t, "c153e2a-gate"))
	require.NoError(t, err)
	require.NoError(t, reports.Write(dir, sum))
	gate, err := summary.ReadFirstGate(dir)
	require.NoError(t, err)
	require.Equal(t, sum.Gate.Verdict, gate.Verdict)
	require.Len(t, gate.Criteria, len(sum.Gate.Criteria))
	require.NotEmpty(t, gate.Criteria[0].Variants)
	require.Equal(t, sum.Gate.Criteria[0].Variants, gate.Criteria[0].Variants)
}

func TestSavedRunsOfTestShowTheirResult(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "3ee7648-test")
	before := contentsOf(t, dir)
	code, out := exitOf(t, "check", dir)
	require.Equal(t, verify.Fail.ExitCode(), code, out)
	require.Contains(t, out, "rejected-once")
	require.Equal(t, before, contentsOf(t, dir))
}

func TestSavedRunsOfTestKeepTheirVerdictsWhenEvaluatedAgain(t *testing.T) {
	t.Parallel()
	// The baseline of the second accepts its finding.
	for name, verdict := range map[string]verify.Verdict{
		"d26ea514-test": verify.Fail, "c6dccd07-test": verify.Pass, "2df4e90e-test": verify.Fail, "ecb38825-test": verify.Fail,
		"34a8cde4-test": verify.Fail, "1bd41e08-test": verify.Fail, "2d12db98-test": verify.Fail, "90a51c68-test": verify.Fail,
		"c3b956ae-test": verify.Fail, "97e9e85a-test": verify.Fail, "2f55f719-test": verify.Pass, "2f55f719-test-outage": verify.Pass,
		"7a906158-test": verify.Pass,
	} {
		dir := savedRun(t, name)
		var saved, again result.Application
		require.NoError(t, readSummary(dir, &saved))
		code, out := exitOf(t, "check", dir)
		require.Equal(t, verdict.ExitCode(), code, out)
		require.FileExists(t, filepath.Join(dir, "index.html"), "it is written only from the records")
		require.NoError(t, readSummary(dir, &again))
		require.Len(t, again.Faults, len(saved.Faults))
		for i, then := range saved.Faults {
			now := again.Faults[i]
			require.Equal(t, []any{then.Name, then.Verdict, then.Arrived, then.Lost, then.Unusable}, []any{now.Name, now.Verdict, now.Arrived, now.Lost, now.Unusable})
		}
	}
}

func TestBaselineOfAReleaseHasTheEntriesThatItsRunAccepted(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "c6dccd07-test")
	file, err := baseline.Read(filepath.Join(dir, "mailproof-baseline.yaml"), judge.IDs(), faultNames(apptest.Faults()))
	require.NoError(t, err)
	learned, err := record.ReadLearned(dir)
	require.NoError(t, err)
	require.Len(t, file.Findings, 1)
	require.Equal(t, learned.Baseline, file.Findings)
}

func TestSavedRunsThatCannotBeReadStayAsTheyAre(t *testing.T) {
	t.Parallel()
	half := func(body []byte) []byte { return body[:len(body)/2] }
	replace := func(old, with string) func([]byte) []byte {
		return func(body []byte) []byte { return bytes.Replace(body, []byte(old), []byte(with), 1) }
	}
	for name, c := range map[string]struct {
		run, file string
		damage    func([]byte) []byte
		cause     string
	}{
		"half a history":            {"3ee7648-chaos", "*/history.jsonl", half, "-at-least-once"},
		"half a summary":            {"3ee7648-chaos", "summary.json", half, "summary.json"},
		"half the runner's file":    {"3ee7648-chaos", "*/runner.json", half, "runner"},
		"half an old gate.json":     {"c153e2a-gate", "gate.json", half, "gate.json"},
		"a later format":            {"3ee7648-chaos", "summary.json", replace("{", `{"format": 99,`), "99"},
		"a word that is no verdict": {"3ee7648-chaos", "summary.json", replace(`"pass"`, `"fine"`), "fine"},
		"another program's file":    {"3ee7648-chaos", "summary.json", func([]byte) []byte { return []byte("{}") }, "summary.json"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := savedRun(t, c.run)
			files, err := filepath.Glob(filepath.Join(dir, c.file))
			require.NoError(t, err)
			body, err := os.ReadFile(files[0])
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(files[0], c.damage(body), 0o644))
			before := contentsOf(t, dir)
			code, out := exitOf(t, "check", dir)
			require.Equal(t, verify.HarnessError.ExitCode(), code, out)
			require.Contains(t, out, c.cause)
			require.Equal(t, before, contentsOf(t, dir))
		})
	}
}

func TestSavedRunsThatWereInterruptedAreNeverGreenAndLoseNothing(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "3ee7648-chaos")
	sum, err := summary.Read(dir)
	require.NoError(t, err)
	sum.Scenarios, sum.Left = sum.Scenarios[:1], len(sum.Scenarios)-1
	require.NoError(t, reports.Write(dir, sum))
	code, out := exitOf(t, "check", dir)
	require.Equal(t, verify.Undecided.ExitCode(), code, out)

	before := contentsOf(t, dir)
	code, out = exitOf(t, "chaos", "--resume", dir)
	require.Equal(t, exitUsage, code, out)
	require.Equal(t, before, contentsOf(t, dir))
}
