package runner

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReadersLogIsRotatedOnceAndReopenedLater(t *testing.T) {
	t.Parallel()
	log, err := createMaillog(t.TempDir())
	require.NoError(t, err)
	const writes = 3 * writesBeforeReopening
	for range writes {
		require.NoError(t, log.write([]byte("line\n")))
		require.NoError(t, log.write(nil))
	}
	require.NoError(t, log.current.Close())
	for path, want := range map[string]int{log.rotatedPath: writesBeforeReopening, log.path: writes - writesBeforeReopening} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, strings.Count(string(text), "\n"), path)
	}
}
