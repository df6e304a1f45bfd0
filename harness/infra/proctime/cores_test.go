package proctime

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAQuotaLimitsTheCores(t *testing.T) {
	all := runtime.NumCPU()
	for quota, want := range map[string]int{
		"": all, "max 100000\n": all, "-1\n 100000\n": all, "100000000 100000\n": all,
		"50000 100000\n": 1, "150000 100000\n": 1, "200000\n 100000\n": min(all, 2),
	} {
		require.Equal(t, want, withQuota(quota), "%q", quota)
	}
}
