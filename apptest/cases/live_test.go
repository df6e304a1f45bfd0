package cases

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
)

var (
	caseNames = flag.String("cases", "", `the cases to run, separated by spaces or commas: a folder, FOLDER/FILE or "smoke" (default: all)`)
	firstSeed = flag.Int("seed", 1, "the seed of the cases that are run; a racy case also uses the next four")
)

const smoke = "smoke"

// smokeCases are run by .ci/run. Each result needs its fault to take effect, and to be recorded.
var smokeCases = []testCase{
	// Each server's proxy fails an order, and each but that of Redis a second one with an open connection.
	// A lost email would show the same, but is awaited for much longer.
	{file: "five-servers", verdict: verify.Pass, faults: []string{"step-fails: pass failed=9"}},
	// The providers' APIs, through the HTTPS proxy.
	{file: "providers", fixed: true, verdict: verify.Pass, faults: []string{"reply-lost: pass unavoidable=2"}},
	// SMTP and the fake clock.
	{file: "backoff-5min", verdict: verify.Pass, says: "to 5 min on the fake clock", faults: []string{"rejected-once: pass delayed=20"}},
	// A kill, and open.
	{file: "tokens-in-memory", verdict: verify.Fail, says: "does-not-work", faults: []string{"killed-before-storing: fail unusable=3"}},
}

// unsavedCases have no saved records either.
var unsavedCases = []testCase{
	{prefix: "live.", file: "three-servers", verdict: verify.Fail, says: "the broker refuses", faults: []string{"step-fails: fail lost=6" + excused}},
	{prefix: "live.", file: "scheduler-sleeps-through-jump", verdict: verify.Pass, faults: []string{"killed-before-storing: pass delayed=1"}},
	{prefix: "live.", file: "scheduler-sleeps-through-jump/rarely", verdict: verify.Undecided, faults: []string{"killed-before-storing: undecided lost=1"}},
	{prefix: "live.", file: "outage-meets-empty-queue", timed: true, verdict: verify.Fail, faults: []string{"service-restarted: fail lost=2" + excused}},
	{prefix: "live.", file: "keeps-position/created", verdict: verify.Fail, says: "late-commit-skipped", faults: []string{"step-slow: fail lost=1"}},
	{prefix: "live.", file: "keeps-position/last-run", verdict: verify.Fail, says: "late-commit-skipped", faults: []string{"step-slow: fail lost=1"}},
	{prefix: "live.", file: "keeps-position/rarely", verdict: verify.Fail, says: "late-commit-skipped", faults: []string{"step-slow: fail lost=1"}},
	{prefix: "live.", file: "keeps-position/serial", verdict: verify.Pass, faults: []string{"step-slow: pass"}},
	{prefix: "live.", file: "keeps-position/gapless", verdict: verify.Pass, says: "its email did not come while", faults: []string{"step-slow: pass"}},
	{prefix: "live.", file: "keeps-position/few-customers", verdict: verify.Pass, says: "overtakes it (the file sets orders: 4", faults: []string{"step-slow: pass"}},
	{prefix: "live.", file: "two-workers-hide-their-steps/ids", verdict: verify.Fail, says: "include those of west", faults: []string{"killed-after-step: fail lost=1" + excused}},
	{prefix: "live.", file: "woken-by-orders", verdict: verify.Fail, faults: []string{"killed-before-storing: fail lost=1", "refused: fail lost=1"}},
	{prefix: "live.", file: "greeting-cached", verdict: verify.Fail, says: "Only customers 16, 18 could be compared", faults: []string{"no-fault: fail unexpected=1"}},
	{prefix: "live.", file: "broken-connection-ignored", verdict: verify.Fail, says: "not-retried", faults: []string{"disconnected: fail lost=2"}},
	{prefix: "live.", file: "broken-connection-ignored/order-clashes", verdict: verify.Pass, says: "libfaketime clashed", faults: []string{"long-outage: pass.*"}},
}

// variedCases are correct applications, model-written without knowledge of the judge. Their emails differ in
// ids, times, counters, seats and languages, so any finding in them is false.
func variedCases(t *testing.T) (varied []testCase) {
	t.Helper()
	folders, err := filepath.Glob(filepath.Join("testdata", "cases", "varied-*"))
	require.NoError(t, err)
	for _, folder := range folders {
		varied = append(varied, testCase{prefix: "live.", file: filepath.Base(folder), verdict: verify.Pass, faults: []string{"rejected-after-dot: pass.*"}})
	}
	return varied
}

// selectedCases returns the cases that the flags select.
func selectedCases(t *testing.T) []testCase {
	t.Helper()
	require.False(t, *firstSeed != 1 && (*update || *binary == ""), "the saved records have seed 1")
	all := cases
	if *binary != "" {
		all = liveCases(t)
	}
	selected, err := selectCases(all, *caseNames)
	require.NoError(t, err)
	return selected
}

func liveCases(t *testing.T) []testCase {
	t.Helper()
	all := slices.Clone(smokeCases)
	for i := range all {
		all[i].prefix = smoke + "."
	}
	all = slices.Concat(all, unsavedCases, variedCases(t), cases)
	for _, c := range all {
		isTwin := func(other testCase) bool { return other.file == c.file && other.fixed }
		needsTwin := c.verdict == verify.Fail && !slices.ContainsFunc(all, isTwin)
		if needsTwin && readsFixed(t, filepath.Dir(caseFile(c.file))) {
			all = append(all, fixedTwin(c))
		}
	}
	return all
}

// fixedTwin must pass the faults that c fails.
func fixedTwin(c testCase) testCase {
	twin := testCase{file: c.file, fixed: true, verdict: verify.Pass, prefix: "twin."}
	for _, line := range c.faults {
		fault, _, _ := strings.Cut(line, ": ")
		if fault == facts.NoFault { // it has a line only if it fails
			fault = "reply-lost"
		}
		twin.faults = append(twin.faults, fault+": pass.*")
	}
	return twin
}

// readsFixed reports whether a file in dir mentions the variable that removes an application's defect.
func readsFixed(t *testing.T, dir string) bool {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		if entry.IsDir() {
			return false
		}
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		require.NoError(t, err)
		return strings.Contains(string(text), "FIXED")
	})
}

func (c testCase) hasName(name string) bool {
	if name == smoke {
		return c.prefix == smoke+"."
	}
	folder, _, _ := strings.Cut(c.file, "/")
	return name == folder || name == c.file || name == c.file+"/mailproof"
}

func selectCases(all []testCase, list string) ([]testCase, error) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	for _, name := range names {
		if !slices.ContainsFunc(all, func(c testCase) bool { return c.hasName(name) }) {
			return nil, fmt.Errorf("no case is called %q: name a folder of apptest/cases/testdata/cases, FOLDER/FILE or %s", name, smoke)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(c testCase) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, c.hasName)
	}), nil
}

func TestCasesAreSelectedByName(t *testing.T) {
	all := []testCase{{file: "a"}, {file: "a/b"}, {file: "ab"}, {file: "c", prefix: "smoke."}}
	for list, want := range map[string][]testCase{
		"": all, "a": all[:2], "a/mailproof": all[:1], "a/b": all[1:2], "smoke": all[3:], "ab, c": all[2:],
	} {
		got, err := selectCases(all, list)
		require.NoError(t, err)
		require.Equal(t, want, got, list)
	}
	_, err := selectCases(all, "a d")
	require.ErrorContains(t, err, `"d"`)
}

func TestEachApplicationRunsLive(t *testing.T) {
	all := liveCases(t)
	entries, err := os.ReadDir(filepath.Join("testdata", "cases"))
	require.NoError(t, err)
	for _, entry := range entries {
		if entry.IsDir() {
			_, err := selectCases(all, entry.Name())
			require.NoError(t, err, "add it to the table in cases_test.go")
		}
	}
}
