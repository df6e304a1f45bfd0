//go:build linux

package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"mailproof/scenarios"
)

// parsed returns the command of a line, with its flags set. Nothing is run.
func parsed(t *testing.T, line string) *cobra.Command {
	t.Helper()
	root := rootCommand("mailproof")
	root.SetErr(io.Discard)
	cmd, args, err := root.Find(strings.Fields(line))
	require.NoError(t, err, line)
	require.NoError(t, cmd.ParseFlags(args), line)
	require.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line)
	return cmd
}

func TestOldFlagsAndValuesBecomeTodays(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ line, flag, want string }{
		{"chaos -s t6.7/hold -s t6.7/same-key-http", "scenario", "[t6.7/at-most-once,t6.7/idempotent-http]"},
		{"chaos -s lab-four -s lab-flag --kafka kfake", "scenario", "[cancel-races,lab-flag]"},
		{"chaos --unplug lose-250 --disable-fault rewind --unplug unreadable-records", "disable-fault", "[lose-250,rewind,malformed-events]"},
		{"up --policy resend", "policy", "at-least-once"},
		{"crash-table --policy same-key --policy at-most-once --note quiet", "policy", "[idempotent,at-most-once]"},
		{"crash-table -p sweeper.after-ring+stolen", "point", "[sweeper.after-publish+stolen]"},
		{"bench --only hops --repeats 5", "repeats", "5"},
	} {
		require.Equal(t, c.want, parsed(t, c.line).Flag(c.flag).Value.String(), c.line)
	}
}

func TestHelpShowsNoOldFlag(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"chaos", "bench", "crash-table"} {
		require.NotRegexp(t, `--(unplug|kafka|repeats|note)\b|default \[\]`, parsed(t, command).UsageString())
	}
}

// The names are those that "chaos --list" of the first release printed, and its experiments.
func TestEveryScenarioOfTheFirstReleaseCanBeChosen(t *testing.T) {
	t.Parallel()
	all := scenarios.All(scenarios.Draw{})
	for name := range strings.FieldsSeq(`t6.7/same-key t6.7/hold t6.7/resend t6.7/same-key-http lab-reconciled/hold
		lab-webhooks/hold-http t6.2/resend t6.2/hold t6.1/resend t6.3/resend lab-woken-worker/resend lab-cancel/resend
		t6.4/resend t6.8/resend t6.6/resend campaigns/resend lab/resend t6.5/resend part-rabbitmq/resend part-kafka/resend
		part-postgres/resend part-commit-lost/resend part-shutdown/resend part-late-start/resend crash-short/resend
		trap-unreadable/resend case-2/same-key-http case-3/hold crash-booking/hold crash-bridge/resend crash-worker/same-key
		crash-session/hold crash-end/hold crash-campaign/resend crash-reconciler/hold crash-events/resend ac1 ac8
		lab-atom lab-claim lab-dedup lab-fence lab-ab-commit lab-ab-rollback lab-c1 lab-c2 lab-c3 lab-delay lab-four lab-poison
		lab-s0 lab-lock lab-batch lab-e1 lab-e2 lab-e3 lab-cancel-sending lab-flag lab-tomb`) {
		chosen, err := scenarios.Select(all, []string{scenarioToday(io.Discard, name)})
		require.NoError(t, err, name)
		require.NotEmpty(t, chosen, name)
	}
}
