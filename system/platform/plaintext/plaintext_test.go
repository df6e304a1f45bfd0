package plaintext

import (
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func TestShortcutSkipsNoInvisibleCharacter(t *testing.T) {
	t.Parallel()
	for r := range unicode.MaxRune {
		if r != '\n' && r != '\t' && (unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) || r == unicode.ReplacementChar) {
			require.True(t, mayBeInvisible(r), "%U", r)
		}
	}
}
