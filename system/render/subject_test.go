package render_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASubjectThatLooksEncodedStaysText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"=?utf-8?q?=41nn=0D=0A?=", "Vé =?utf-8?b?QW5u?=", strings.Repeat("a =?utf-8?q?b?= ", 12) + "c"} {
		in := offer()
		in.Campaign.Headline = text
		m, err := renderer(t).Render(in)
		require.NoError(t, err)
		require.Equal(t, text, subject(t, parse(t, m.Bytes).header))
	}
}
