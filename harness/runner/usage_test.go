package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestCPUPercentAddsUpTheProcessesOfOneService(t *testing.T) {
	usage := map[string]evidence.Usage{
		"notifyd-1": {CPUSeconds: 1, WallSeconds: 10},
		"notifyd-2": {CPUSeconds: 2, WallSeconds: 10},
		"bookingd":  {CPUSeconds: 9, WallSeconds: 10},
	}
	require.InDelta(t, 30, evidence.CPUPercent(usage, "notifyd"), 0.01)
	require.Zero(t, evidence.CPUPercent(nil, "notifyd"))
}
