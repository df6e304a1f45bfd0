package metrics

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPausedAccountPausesOnlyTheLanesOfEmails(t *testing.T) {
	t.Parallel()
	s := New()
	paused := func() (lanes []string) {
		families, err := s.Registry.Gather()
		require.NoError(t, err)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "notifyd_lane_paused" && m.GetGauge().GetValue() == 1 {
					lanes = append(lanes, m.GetLabel()[0].GetValue())
				}
			}
		}
		return lanes
	}
	s.LanePaused("marketing", true)
	s.LanePaused("sms", false)
	s.AccountPaused(true)
	s.LanePaused("ticket", false)
	require.Equal(t, []string{"marketing", "ticket"}, paused())
	s.AccountPaused(false)
	require.Equal(t, []string{"marketing"}, paused())
}
