//go:build failpoint

package failpoint

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANameOfTheFirstReleaseArmsItsPoint(t *testing.T) {
	armed, err := parse("worker.after-park=kill")
	require.NoError(t, err)
	require.Equal(t, map[string]action{"worker.after-dead-letter": {verb: "kill", at: 1}}, armed)
}
