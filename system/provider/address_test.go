package provider_test

import (
	netmail "net/mail"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/provider"
)

func TestParseAddress(t *testing.T) {
	t.Parallel()
	for _, good := range []string{
		"a@b", "bob@example.org", "bob.b+tag@sub.example.org", "x_y-z@example.co", "o'neil@example.org", "vũ@example.com", "a@xn--bcher-kva.example", "1@2.3",
	} {
		got, err := provider.ParseAddress(good)
		require.NoError(t, err, good)
		require.Equal(t, good, got)
	}
	for _, bad := range []string{
		"", "bob", "@", "bob@", "@example.org", "bob@@example.org", "a@b@c", "bob@example..org", "bob@.example.org", "bob@example.org.", "bob@-a.org", "bob@a-.org",
		".bob@example.org", "bob.@example.org", "b..ob@example.org", "Bob <bob@example.org>", "<bob@example.org>", `"b b"@example.org`, "bob@[127.0.0.1]",
		"bob@example.org\r\n", "bob\n@example.org", "bob @example.org", " bob@example.org", "a,b@example.org", "bob@exam\x00ple.org", "bob@example.org,eve@example.org",
		strings.Repeat("a", 65) + "@example.org", "a@" + strings.Repeat("b", 64) + ".org", "a@" + strings.Repeat("b.", 130) + "org",
	} {
		_, err := provider.ParseAddress(bad)
		require.ErrorIs(t, err, provider.ErrAddress, "%q", bad)
		if len(bad) > 4 {
			require.NotContains(t, err.Error(), bad)
		}
	}
}

// What passes can stand between the angle brackets of a command and in a header.
func TestParsedAddressesAreHarmless(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		s := rapid.OneOf(rapid.String(), rapid.StringMatching(`[ -~]{0,10}@[ -~]{0,10}`)).Draw(rt, "address")
		got, err := provider.ParseAddress(s)
		if err != nil {
			return
		}
		require.Equal(rt, s, got)
		require.False(rt, strings.ContainsAny(got, "\r\n<> \x00"), "%q", got)
		list, err := netmail.ParseAddressList(got)
		require.NoError(rt, err)
		require.Len(rt, list, 1)
	})
}
