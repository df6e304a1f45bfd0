package smtp_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// postfix returns the address of the instance that postfix.sh has started.
func postfix(t *testing.T) string {
	t.Helper()
	if os.Getenv("POSTFIX_VERSION") == "" {
		t.Skip("needs Postfix: make postfix")
	}
	return "127.0.0.1:" + os.Getenv("POSTFIX_PORT")
}

func TestPostfixRepliesAreRecorded(t *testing.T) {
	addr := postfix(t)
	lines := []string{"# Reply codes of Postfix " + os.Getenv("POSTFIX_VERSION") + ", written by make postfix. sequence_test.go explains the columns."}
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		cells := []string{name}
		for _, state := range states {
			codes := play(t, addr, probed(state, name))
			cells = append(cells, strings.Join(codes[len(strings.Fields(state)):], ","))
		}
		lines = append(lines, strings.Join(cells, " "))
	}
	require.NoError(t, os.WriteFile(recorded, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

func TestPostfixAndTheFakeAgreeOnRandomSequences(t *testing.T) {
	addr, srv := postfix(t), fakeLikePostfix(t)
	usual := []string{"rcpt", "mail", "data", "ehlo", "rset", "bdat", "bdat-last"}
	command := rapid.OneOf(rapid.SampledFrom(usual), rapid.SampledFrom(slices.Sorted(maps.Keys(commands))))
	rapid.Check(t, func(t *rapid.T) {
		// More than ten could reach a server's limit of errors.
		sequence := slices.Concat(strings.Fields(rapid.SampledFrom(states).Draw(t, "state")), rapid.SliceOfN(command, 3, 10).Draw(t, "commands"), probes)
		require.Empty(t, difference(sequence, play(t, addr, sequence), play(t, srv.Addr(), sequence)))
	})
	for _, a := range srv.Ledger() {
		require.False(t, a.Stored && a.Recipient == "", "%+v", a)
	}
}
