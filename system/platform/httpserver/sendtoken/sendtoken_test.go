package sendtoken

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	const secret = "0123456789abcdef"
	callers, err := Parse("login:code::"+secret+"1,\r\n login:code::"+secret+"2,", secret)
	require.NoError(t, err)
	require.Equal(t, map[string]Caller{secret + "1": {"login", "code:"}, secret + "2": {"login", "code:"}}, callers)

	for _, c := range []struct{ setting, full, want string }{
		{secret, "all", "NAME:PREFIX:TOKEN"},
		{"a::" + secret, "all", "NAME:PREFIX:TOKEN"},
		{"a:" + secret + ":short", "all", "at least 16"},
		{"a:p*:" + secret, "all", "prefix of entry 1"},
		{"a:p:" + secret + ",b:q:" + secret, "all", "entry 2 needs a token of its own"},
		{"a:p:" + secret, secret, "entry 1 needs a token of its own"},
		{"a:p:" + secret, "", "HTTP_TOKEN"},
	} {
		_, err := Parse(c.setting, c.full)
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), secret)
	}
}

func TestReadOnlyTokenHasNoOtherRights(t *testing.T) {
	const sender = "0123456789abcdef"
	require.NoError(t, CheckReadOnly("", "", ""))
	require.NoError(t, CheckReadOnly("reader", "a:p:"+sender, "all"))
	require.ErrorContains(t, CheckReadOnly("reader", "", ""), "set HTTP_TOKEN")
	require.ErrorContains(t, CheckReadOnly("all", "", "all"), "must differ")
	require.ErrorContains(t, CheckReadOnly(sender, "a:p:"+sender, "all"), "must differ")
}
