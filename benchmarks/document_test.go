package benchmarks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPublishedResultIsRenderedAgain: the saved samples of the published document
// still give that document, with all of its sections.
func TestPublishedResultIsRenderedAgain(t *testing.T) {
	t.Parallel()
	r, err := Read("../docs/benchmarks/m06-notification.json")
	require.NoError(t, err)
	dir := t.TempDir()
	out := filepath.Join(dir, "m06-notification.md")
	require.NoError(t, WriteDocument(r, out))
	text, err := os.ReadFile(out)
	require.NoError(t, err)
	published, err := os.ReadFile("../docs/benchmarks/m06-notification.md")
	require.NoError(t, err)
	require.Equal(t, string(text), string(published), "run: mailproof bench --render docs/benchmarks/m06-notification.json")
	svg, err := os.ReadFile("../docs/benchmarks/m06-notification.svg")
	require.NoError(t, err)
	require.Equal(t, string(picture(r)), string(svg))
	for _, wrong := range []string{"Not measured", "not measured", "NaN", "%!", "<no value>"} {
		require.NotContains(t, string(text), wrong)
	}

	require.NoError(t, r.Save(filepath.Join(dir, "again.json")))
	again, err := Read(filepath.Join(dir, "again.json"))
	require.NoError(t, err)
	require.Equal(t, r, again)
}

func TestOptionalSectionsLeaveNoHoles(t *testing.T) {
	t.Parallel()
	r, err := Read("../docs/benchmarks/m06-notification.json")
	require.NoError(t, err)
	for _, name := range append([]string{recovery}, optional...) {
		r.take(name, &Result{})
	}
	text, err := markdown(r, "")
	require.NoError(t, err)
	require.NotRegexp(t, `(?i)not measured|recovery|shared.lanes|ten times|load average|\n\n\n|.\n#`, text)
	require.Contains(t, text, r.Run.Revision+". **No process was killed")
}

func TestDocumentOfAFailedRunSaysSo(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "empty.md")
	require.NoError(t, WriteDocument(&Result{Sections: []SectionOutcome{{Name: "hops", Error: "no broker answered"}, {Name: "burst", Error: "no peer"}}}, out))
	text, err := os.ReadFile(out)
	require.NoError(t, err)
	require.Contains(t, string(text), "Not measured: no broker answered.")
	require.Contains(t, string(text), "`burst` is incomplete:** no peer.")
	require.Equal(t, 4, strings.Count(string(text), "| not measured |"))
}

func TestResultOfAnotherVersionIsRejected(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "old.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"schema": 1}`), 0o644))
	_, err := Read(path)
	require.ErrorContains(t, err, "schema")
}
