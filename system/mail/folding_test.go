package mail_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Some DKIM signers fail on a header whose first line is empty.
func TestUnsubscribeHeaderIsOneLine(t *testing.T) {
	t.Parallel()
	m, err := renderer(t).Render(offer())
	require.NoError(t, err)
	require.Regexp(t, `\r\nList-Unsubscribe: <https://\S{60,}>\r\n`, string(m.Bytes))
}
