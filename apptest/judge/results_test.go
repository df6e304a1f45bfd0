package judge

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/fixture"
	"mailproof/apptest/result"
)

var update = flag.Bool("update", false, "write the expected results in testdata")

// savedRecords has those of the applications in apptest/cases/testdata/cases.
const savedRecords = "testdata/records/"

// Baselines hold the ids and places, so a change of them in results.txt needs a line in the changelog.
func TestSavedRecordsKeepTheirResults(t *testing.T) {
	got := ""
	eachSavedCase(t, func(path string, s fixture.Saved) {
		got += pin(strings.TrimSuffix(filepath.Base(path), ".json.gz"), Conclude(s.Learned, s.Records))
	})
	requireGolden(t, "testdata/results.txt", got)
}

func requireGolden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "if the change is intended, run this test with -update")
}

// pin writes a result with the reason of each run, and the details and the first advice of each finding.
func pin(name string, res result.Application) string {
	text := fmt.Sprintln(name, res.Verdict)
	for _, f := range res.Faults {
		text += "  " + f.Name + ": " + fixture.Counts(f)
		for _, c := range f.Causes {
			text += " [" + strings.TrimSpace(c.ID+" "+c.Place) + "]"
		}
		for _, c := range f.Cases {
			text += " " + c.Result
		}
		text += "\n" + pinLines("    reason: ", f.Reason)
		for _, c := range slices.Concat(f.Causes, f.Accepted) {
			var details []string
			for _, m := range c.Emails {
				details = append(details, m.Detail)
			}
			text += pinLines("    "+c.ID+": ", c.Finding) + pinLines("      detail: ", details...) + pinLines("      advice: ", c.Advice[:min(1, len(c.Advice))]...)
		}
	}
	return text
}

func pinLines(prefix string, lines ...string) (text string) {
	for _, line := range union(nil, lines...) {
		text += prefix + strings.ReplaceAll(line, "\n", " ") + "\n"
	}
	return text
}
