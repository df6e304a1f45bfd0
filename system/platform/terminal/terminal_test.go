package terminal

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// What a hostile server may reply: a title, a colour, an 8-bit control sequence, a
// deletion, text that runs from right to left, a line separator, a tag.
const hostile = "550 \x1b]0;title\a\x1b[31m\u009b2J\x7f\u202eDAER\u2028\U000e0001 Zoë Nguyễn 🎟\xff"

func TestNoTextControlsTheTerminal(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	n, err := Writer(&b).Write([]byte(hostile + "\n\tnext"))
	require.NoError(t, err)
	require.Equal(t, len(hostile)+6, n)
	require.Equal(t, `550 \u001b]0;title\u0007\u001b[31m\u009b2J\u007f\u202eDAER\u2028\udb40\udc01 Zoë Nguyễn 🎟�`+"\n\tnext", b.String())
}

func TestJSONKeepsItsValues(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	text := strings.ToValidUTF8(hostile, "")
	require.NoError(t, json.NewEncoder(Writer(&b)).Encode(text))
	require.NotContains(t, b.String(), "\u202e")
	var back string
	require.NoError(t, json.Unmarshal([]byte(b.String()), &back))
	require.Equal(t, text, back)
}

func TestACellAddsNoRow(t *testing.T) {
	t.Parallel()
	var b strings.Builder
	Row(&b, "ticket:1", 3, "550 no\nticket:2\t1\tsent")
	require.Equal(t, "ticket:1\t3\t"+`550 no\u000aticket:2\u00091\u0009sent`+"\n", b.String())
}
