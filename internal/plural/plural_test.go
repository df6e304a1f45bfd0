package plural_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/plural"
)

func TestOnlyOneIsSingular(t *testing.T) {
	require.Equal(t, "0 emails", plural.Count(0, "email"))
	require.Equal(t, "1 email", plural.Count(1, "email"))
	require.Equal(t, "21 emails", plural.Count(21, "email"))
	require.Equal(t, "1 copy", plural.Irregular(1, "copy", "copies"))
	require.Equal(t, "2 copies", plural.Irregular(2, "copy", "copies"))
}
