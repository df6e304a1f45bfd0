package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLargeVariantsComeFirstUnlessTheStartIsCrowded(t *testing.T) {
	t.Parallel()
	first := func(waiting float64) string {
		places := []place{
			{scenario: Scenario{Name: "short", Cost: 0.75, Expect: 20 * time.Second}},
			{scenario: Scenario{Name: "large", Cost: 1.25, Expect: 10 * time.Second}},
			{scenario: Scenario{Name: "long", Cost: 0.75, Expect: 30 * time.Second}},
		}
		return (&Runner{Cores: 2}).inOrder(places, []place{{scenario: Scenario{Cost: waiting}}})[0].scenario.Name
	}
	require.Equal(t, "large", first(0.3))
	require.Equal(t, "long", first(0.75))
}
