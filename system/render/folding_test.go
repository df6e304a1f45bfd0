package render_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Some DKIM signers fail on a header whose first line is empty.
func TestUnsubscribeHeaderIsOneLine(t *testing.T) {
	t.Parallel()
	m, err := renderer(t).Render(offer())
	require.NoError(t, err)
	require.Regexp(t, `\r\nList-Unsubscribe: <https://\S{60,}>\r\n`, string(m.Bytes))
}

func TestNoHeaderBeginsOnItsSecondLine(t *testing.T) {
	t.Parallel()
	r := renderer(t)
	text := rapid.OneOf(rapid.StringMatching(`[a-z]{55,90}`), rapid.StringMatching(`[a-züệ東🎫]{5,40}(,? [a-züệ東🎫]{1,30}){0,3}`))
	rapid.Check(t, func(t *rapid.T) {
		in := offer()
		in.Campaign.Headline, in.Campaign.Name = text.Draw(t, "subject"), text.Draw(t, "name")
		m, err := r.Render(in)
		require.NoError(t, err)
		head, _, _ := strings.Cut(string(m.Bytes), "\r\n\r\n")
		for line := range strings.SplitSeq(head, "\r\n") {
			require.NotRegexp(t, `^\S+:\s*$`, line)
			if strings.Contains(line, "=?") {
				require.LessOrEqual(t, len(line), 76, "RFC 2047 section 2: %s", line)
			}
		}
		header := parse(t, m.Bytes).header
		require.Equal(t, in.Campaign.Headline, subject(t, header))
		to, err := header.AddressList("To")
		require.NoError(t, err)
		require.Equal(t, in.Campaign.Name, to[0].Name)
	})
}
