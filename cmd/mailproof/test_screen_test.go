//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/fixture"
	"mailproof/internal/apptest/judge"
)

func TestTheLastScreenForOneDefectFitsFortyLines(t *testing.T) {
	s := fixture.ReadCase(t, "../../internal/apptest/judge/testdata/records/dual-write.json.gz")
	result := judge.Conclude(s.Learned, s.Records)
	result.Steps = slices.Repeat(result.Steps, 10)
	var out strings.Builder
	show := newTestScreen(&out)
	for _, f := range result.Faults {
		show.done(f)
	}
	require.Equal(t, 1, strings.Count(out.String(), "\n  "), "the note on failed orders is printed once")
	out.Reset()
	show.end(result, "report")
	require.LessOrEqual(t, strings.Count(out.String(), "\n"), 40)
}

func TestSkipIsTheOppositeOfOnly(t *testing.T) {
	file, f := application.File{Order: "x"}, testFlags{network: "none", skip: []string{"paused", "flood"}}
	require.NoError(t, f.check(file))
	require.Len(t, f.chosen(file), len(testFlags{}.chosen(file))-1)
	require.NotContains(t, f.chosen(file), "paused")
	f.only = []string{"paused"}
	require.ErrorContains(t, f.check(file), "no fault")
	f.skip = []string{"pause"}
	require.ErrorContains(t, f.check(file), `--skip: fault "pause"`)
}

func TestALogSaysOnceThatTheFaultsBegin(t *testing.T) {
	var out strings.Builder
	show := newTestScreen(&out)
	show.plan = "faults"
	for _, name := range []string{"no fault", "paused", "refused"} {
		show.begin(name, "learning")
	}
	require.Equal(t, "learning\nfaults\n", out.String())
}
