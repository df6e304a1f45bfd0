//go:build linux

package main

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/scenarios"
)

func TestTheIDsOfTheRequirementsChooseScenarios(t *testing.T) {
	t.Parallel()
	all := scenarios.All(scenarios.Draw{})
	for name := range strings.FieldsSeq("t6.1 t6.2 t6.3 t6.4 t6.5 t6.6 T6.7/at-most-once t6.8 case-2 case-3 ac1 ac8 lab-flag") {
		chosen, err := scenarios.Select(all, []string{name})
		require.NoError(t, err, name)
		require.NotEmpty(t, chosen, name)
	}
}

func TestRemovedNamesAreRefused(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a line that is accepted must start nothing
	for line, cause := range map[string]string{
		"judge":                                    "judge",
		"chaos --unplug lose-250":                  "--unplug",
		"chaos --kafka kfake":                      "--kafka",
		"chaos -s part-kafka":                      "part-kafka",
		"chaos -s part-commit-lost":                "part-commit-lost",
		"chaos -s part-shutdown":                   "part-shutdown",
		"chaos -s part-late-start":                 "part-late-start",
		"chaos -s crash-short":                     "crash-short",
		"chaos -s lab-four":                        "lab-four",
		"chaos -s lost-reply/hold":                 "hold",
		"chaos --disable-fault unreadable-records": "unreadable-records",
		"bench --repeats 5":                        "--repeats",
		"crash-table --note quiet":                 "--note",
		"crash-table --policy same-key":            "same-key",
		"crash-table -p sweeper.after-ring":        "after-ring",
		"up --policy resend":                       "resend",
		"demo shop careless":                       "careless",
		"demo --mails 100000":                      "at most",
	} {
		root := rootCommand("mailproof")
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		require.ErrorContains(t, execute(ctx, root, strings.Fields(line)), cause, line)
	}
}
