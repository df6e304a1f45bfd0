package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAScriptIsDescribedByItsFirstCommentUnlessThatIsAboutAnArgument(t *testing.T) {
	for source, want := range map[string]string{
		"-- Moves a job to active.\nreturn 1":      "Moves a job to active",
		"--[[\n  Adds a job\n  Input: ]] return 1": "Adds a job",
		"--[[ Adds a job ]] return 1":              "Adds a job",
		"-- Pops from KEYS[1] once\nreturn 1":      "Pops from KEYS[1] once",
		"-- KEYS[1] -> the queue\nreturn 1":        "",
		"return 1":                                 "",
	} {
		var s scripts
		_, about := s.name(s.load(source))
		require.Equal(t, want, about, source)
	}
}
