package baseline

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/record"
)

var names = reader{ids: []string{"late"}, faults: []string{"paused"}}

func TestWhatIsWrittenIsRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), Name)
	for _, want := range [][]record.Known{{{ID: "late", Place: "no", Faults: []string{"paused"}, Steps: []string{"Redis LPUSH"}, Reason: "später: #12\n- \"x\""}}, nil} {
		require.NoError(t, Write(path, File{Complete: want == nil, Findings: want}))
		got, err := Read(path, names.ids, names.faults)
		require.NoError(t, err)
		require.Equal(t, &File{Complete: want == nil, Findings: want}, got)
	}
}

func TestAMistakeIsNamedWithItsLine(t *testing.T) {
	const good = "findings:\n  - id: late\n    faults: [paused]\n"
	for _, text := range []string{"", "# none\n", "findings:\n", "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n"), "---\n" + good + "---\n"} {
		_, err := names.file([]byte(text))
		require.NoError(t, err, text)
	}
	for _, line := range []string{
		"    reason: see: this", "\treason: tab", "    reason: sp\xe4ter", "    reson: x", "    id: late", "    reason: [a]", "   reason: x",
		"  - id: late", "  - {id: lat, faults: [paused]}", "  - {id: late, faults: [pause]}", "  - late", "<<<<<<< HEAD", "    reason: *a", "    steps: [web: COMMIT]",
		"complete: perhaps",
	} {
		_, err := names.file([]byte(good + line + "\n# end\n"))
		require.ErrorContains(t, err, "line 4: ", line)
	}
}
