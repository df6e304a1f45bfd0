package textfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/textfile"
)

func TestDecodeFollowsTheByteOrderMark(t *testing.T) {
	for name, saved := range map[string]string{
		"UTF-8":             "é😀",
		"UTF-8 with a mark": "\ufeffé😀",
		"UTF-16LE":          "\xff\xfe\xe9\x00\x3d\xd8\x00\xde",
		"UTF-16BE":          "\xfe\xff\x00\xe9\xd8\x3d\xde\x00",
	} {
		require.Equal(t, "é😀", string(textfile.Decode([]byte(saved))), name)
	}
}

func TestDecodeGuessesAndRepairsNothing(t *testing.T) {
	for _, saved := range []string{"", "a", "\xff", "caf\xe9", "a\x00b\x00"} {
		require.Equal(t, saved, string(textfile.Decode([]byte(saved))))
	}
	require.Equal(t, "caf\xe9", string(textfile.Decode([]byte("\ufeffcaf\xe9"))))
}
