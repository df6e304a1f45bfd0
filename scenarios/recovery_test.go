package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoveryNamesGroupsThatExist(t *testing.T) {
	t.Parallel()
	for name, p := range procedures {
		for _, group := range p.extraCopy {
			require.Contains(t, customerGroups, group, name)
		}
	}
}
