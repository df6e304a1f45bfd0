//go:build linux

package main

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

func rewrite(t *testing.T, path, pattern, with string) {
	t.Helper()
	body, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Regexp(t, pattern, string(body))
	require.NoError(t, os.WriteFile(path, regexp.MustCompile(pattern).ReplaceAll(body, []byte(with)), 0o644))
}

func TestCheckRefusesAnOldGateWithoutItsDecision(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "c153e2a-gate")
	rewrite(t, filepath.Join(dir, "gate.json"), `"id": *"AC1"`, `"id": "AC5"`)
	code, out := exitOf(t, "check", dir)
	require.Equal(t, verify.HarnessError.ExitCode(), code, out)
	require.Contains(t, out, "AC1")

	require.NoError(t, os.Remove(filepath.Join(dir, "gate.json")))
	code, out = exitOf(t, "check", dir)
	require.Equal(t, verify.HarnessError.ExitCode(), code, out)
	require.Contains(t, out, "gate.json")
}

func TestCheckDoesNotBelieveAnOldGateMoreThanItsVariants(t *testing.T) {
	t.Parallel()
	dir := savedRun(t, "c153e2a-gate")
	rewrite(t, filepath.Join(dir, "gate.json"), `"invalid"`, `"pass"`)
	code, out := exitOf(t, "check", dir)
	require.Equal(t, verify.Invalid.ExitCode(), code, out)
	require.Contains(t, out, "500")

	sum, err := summary.Read(dir)
	require.NoError(t, err)
	sum.Scenarios[1].Verdict = verify.Fail
	sum.Scenarios[1].Findings = []verify.Finding{{Invariant: "dead-at-once", Verdict: verify.Fail, Text: "tried twice"}}
	require.NoError(t, reports.Write(dir, sum))
	code, out = exitOf(t, "check", dir)
	require.Equal(t, verify.Fail.ExitCode(), code, out)
}

func TestCheckNamesOnlyAReportThatItWrote(t *testing.T) {
	t.Parallel()
	damaged := savedRun(t, "3ee7648-chaos")
	histories, err := filepath.Glob(filepath.Join(damaged, "*", "history.jsonl"))
	require.NoError(t, err)
	require.NoError(t, os.Truncate(histories[0], 100))
	for _, dir := range []string{damaged, savedRun(t, "c153e2a-chaos"), savedRun(t, "c153e2a-gate"), savedRun(t, "3ee7648-test")} {
		_, out := exitOf(t, "check", dir)
		require.NotContains(t, out, "index.html")
		require.Contains(t, out, "stay as they were")
	}
}

// runOfTest saves the records of a case as "mailproof test" does.
func runOfTest(t *testing.T, name string) (string, result.Application) {
	t.Helper()
	packed, err := os.ReadFile(filepath.Join("..", "..", "apptest", "judge", "testdata", "records", name+".json.gz"))
	require.NoError(t, err)
	text, err := gzip.NewReader(strings.NewReader(string(packed)))
	require.NoError(t, err)
	var run struct {
		Learned record.Learned
		Records []record.Record
	}
	require.NoError(t, json.NewDecoder(text).Decode(&run))
	dir := t.TempDir()
	files := map[string]any{"learned.json": run.Learned}
	for _, r := range run.Records {
		require.NoError(t, os.Mkdir(filepath.Join(dir, r.Fault), 0o755))
		files[filepath.Join(r.Fault, "record.json")] = r
	}
	for file, value := range files {
		body, err := json.Marshal(value)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), body, 0o644))
	}
	res := judge.Conclude(run.Learned, run.Records)
	require.NoError(t, testreport.Write(dir, res))
	return dir, res
}

func TestCheckEvaluatesTheRecordsOfATestAgain(t *testing.T) {
	t.Parallel()
	dir, saved := runOfTest(t, "ignores-final-reply")
	rewrite(t, filepath.Join(dir, "summary.json"), `"fail"`, `"pass"`)
	code, out := exitOf(t, "check", dir)
	require.Equal(t, verify.Fail.ExitCode(), code, out)
	require.Contains(t, out, "report: "+filepath.Join(dir, "index.html"))

	require.NoError(t, os.Remove(filepath.Join(dir, saved.Faults[0].Name, "record.json")))
	code, out = exitOf(t, "check", dir)
	require.Equal(t, verify.HarnessError.ExitCode(), code, out)
}
