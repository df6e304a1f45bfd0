//go:build linux

package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/benchmarks"
)

func TestAMistakeGetsTheRightCommand(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"chaos --senario lost-reply": "did you mean --scenario?",
		"fake smpt":                  `did you mean "smtp"?`,
		"benchmark":                  "\tbench\n",
		"chaos lost-reply":           `"mailproof chaos --scenario lost-reply"`,
		"gate AC6":                   `"mailproof gate --only AC6"`,
		"bench hops":                 `"mailproof bench --only hops"`,
		"chaos --scenario lost-reply,kill-mid-sent": `no scenario is called "kill-mid-sent"; did you mean "kill-mid-send"?`,
		"gate --provider nowhere":                   "--provider: ",
		"search mine.json":                          "mailproof chaos --schedule mine.json",
		"gate --env X":                              `--env "X" is not NAME=value`,
	} {
		root := rootCommand("mailproof")
		root.SetOut(io.Discard)
		err := execute(t.Context(), root, strings.Fields(line))
		require.ErrorAs(t, err, new(usageError), line)
		require.ErrorContains(t, err, want, line)
	}
}

func TestTheGateIsRepeatedWithItsProviderAndSettings(t *testing.T) {
	t.Parallel()
	f := gateFlags{seed: 7, provider: "containers", env: []string{"NOTIFYD_SWEEPER=off"}}
	require.Equal(t, "mailproof gate --only AC3 --provider containers --env NOTIFYD_SWEEPER=off --seed 7", f.again("mailproof", "AC3"))
}

func TestTheHelpExplainsEachSectionOfTheBenchmark(t *testing.T) {
	t.Parallel()
	for _, name := range benchmarks.Sections() {
		require.Regexp(t, `(?m)^  `+name+` +\w`, benchCommand("mailproof").Long)
	}
}
