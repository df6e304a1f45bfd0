package metrics

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConfirmsOfEachLinkShareOneMetric(t *testing.T) {
	t.Parallel()
	s := New()
	s.Confirms("idle", true)
	s.Confirms("lane", false)
	s.Confirms("busy", true)(2 * time.Second)
	families, err := s.Registry.Gather()
	require.NoError(t, err)
	sums := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "notifyd_confirm_seconds" {
				sums[m.GetLabel()[0].GetValue()] = m.GetHistogram().GetSampleSum()
			}
		}
	}
	require.Equal(t, map[string]float64{"idle": 0, "busy": 2}, sums)
}
