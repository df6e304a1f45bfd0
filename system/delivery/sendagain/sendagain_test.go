package sendagain

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecisiveSending(t *testing.T) {
	outcome := func(row string) Outcome {
		words := strings.Fields(row)
		return OfRow(words[0], words[1:])
	}
	for _, c := range []struct{ winner, loser string }{
		{"SENT", "SENT bounced"},
		{"SENT complained", "SENT suppressed"},
		{"SENT", "PENDING"},
		{"PENDING", "SENT bounced"},
		{"FAILED", "UNKNOWN"},
		{"SENDING", "EXPIRED"},
		{"UNKNOWN", "SENT failed"},
		{"UNKNOWN", "CANCELLED"},
		{"SENT bounced", "DEAD"},
		{"SENT bounced", "CANCELLED"},
		{"DEAD", "EXPIRED"},
	} {
		require.Equal(t, c.winner, Decisive([]string{c.winner, c.loser}, outcome))
		require.Equal(t, c.winner, Decisive([]string{c.loser, c.winner}, outcome))
	}
	require.Equal(t, "CANCELLED", Decisive([]string{"EXPIRED", "CANCELLED"}, outcome), "the newest of equals")
}
