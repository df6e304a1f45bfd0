package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func readStrict(t *testing.T, raw, named string) (string, error) {
	t.Helper()
	r, err := Strict(iotest.OneByteReader(strings.NewReader(raw)), named)
	require.NoError(t, err)
	text, err := io.ReadAll(r)
	return string(text), err
}

func TestStrictReadsAMarkThenTheNamedEncodingThenUTF8(t *testing.T) {
	for _, c := range []struct{ raw, named string }{
		{"aş", ""},
		{"aş", "utf-8"},
		{"a\xfe", "windows-1254"},
		{"a\x00\x5f\x01", "utf-16le"},
		{"\ufeffaş", "windows-1254"},
		{"\xff\xfea\x00\x5f\x01", ""},
		{"\xfe\xff\x00a\x01\x5f", "windows-1254"},
		{"\xff\xfe\x00\x00a\x00\x00\x00\x5f\x01\x00\x00", ""},
		{"\x00\x00\xfe\xff\x00\x00\x00a\x00\x00\x01\x5f", ""},
	} {
		text, err := readStrict(t, c.raw, c.named)
		require.NoError(t, err, c)
		require.Equal(t, "aş", text, c)
	}
}

func TestStrictNamesTheLineThatIsNoText(t *testing.T) {
	for _, c := range []struct {
		raw, named, before string
		line               int
	}{
		{"a\r\nb\rc\n\nZo\xeb\n", "", "a\r\nb\rc\n\nZo", 5},
		{"\ufeffa\nZo\xeb", "", "a\nZo", 2},
		{"a\nZo\xeb", "utf-8", "a\nZo", 2},
		{"a\x00\n\x00", "", "a", 1},
	} {
		text, err := readStrict(t, c.raw, c.named)
		require.Equal(t, &EncodingError{Line: c.line}, err, c)
		require.Equal(t, c.before, text)
	}
}
