package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/freememory"
)

func TestAScheduleThatCannotFitIntoMemoryIsRefused(t *testing.T) {
	t.Parallel()
	free := freememory.Amount{Bytes: 4e9, Of: "the cgroup /ci"}
	for name, c := range map[string]struct {
		Schedule
		fits bool
	}{
		"the combined test":           {*drawWholeFlood(atMostOnce(), 1), true},
		"a whole campaign":            {Schedule{Marketing: 170_000, WholeCampaign: true}, false},
		"the same campaign, stopped":  {Schedule{Marketing: 170_000}, true},
		"the largest campaign":        {Schedule{Marketing: mostMarketing}, false},
		"customers":                   {Schedule{generated: &generatedCustomers{Count: maxCustomers}}, false},
		"customers without any count": {Schedule{WholeCampaign: true, generated: &generatedCustomers{PerSecond: 1000}}, false},
	} {
		require.Equal(t, c.fits, c.memoryProblem(free) == nil, name)
	}
	err := Schedule{Marketing: mostMarketing, WholeCampaign: true}.memoryProblem(free)
	require.ErrorContains(t, err, "23.0 GB of memory, and the cgroup /ci has 4.0 GB available; lower marketing (1000000 emails, 22 kB each)")
}
