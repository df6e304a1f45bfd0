package address

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASharpSGivesTheSameDomainInBothCases(t *testing.T) {
	for _, written := range []string{"a@straße.test", "a@STRAẞE.test"} {
		require.Equal(t, "a@xn--strae-oqa.test", Punycode(written))
		require.Equal(t, "a@straße.test", Canonical(written))
	}
}
