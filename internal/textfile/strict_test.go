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

func TestStrictRefusesUTF8UnderAnotherName(t *testing.T) {
	for _, c := range []struct {
		before, rest string
		line         int
	}{
		{"email,name\r\nj@a.test,J", "ürgen Müller\r\n", 2},
		{"", "Émile", 1},
		{strings.Repeat("a\n", lookahead), strings.Repeat("ễ", lookahead), lookahead + 1},
	} {
		text, err := readStrict(t, c.before+c.rest, "windows-1252")
		require.Equal(t, &EncodingError{Line: c.line, IsUTF8: true}, err)
		require.ErrorContains(t, err, "leave out --encoding")
		require.Equal(t, c.before, text)
	}
}

func TestStrictReadsTheNamedEncodingIfAPartHappensToBeUTF8(t *testing.T) {
	for raw, want := range map[string]string{"": "", "ascii\n": "ascii\n", "NESCAF\xc9\xae\nJ\xfcrgen": "NESCAFÉ®\nJürgen", "Jos\xe9": "José"} {
		text, err := readStrict(t, raw, "windows-1252")
		require.NoError(t, err)
		require.Equal(t, want, text)
	}
}

func TestStrictPassesOnTheErrorOfItsReader(t *testing.T) {
	r, err := Strict(iotest.TimeoutReader(strings.NewReader("Jos\xe9\n")), "windows-1252")
	require.NoError(t, err)
	text, err := io.ReadAll(r)
	require.ErrorIs(t, err, iotest.ErrTimeout)
	require.Equal(t, "José\n", string(text))
}
