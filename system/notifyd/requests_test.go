package notifyd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProcessHasOnlyTheLanesThatItCanSend(t *testing.T) {
	t.Parallel()
	s := &service{}
	require.Equal(t, []string{"ticket", "marketing"}, s.laneNames())
	s.cfg.TwilioURL = "http://127.0.0.1:1"
	require.Equal(t, []string{"ticket", "marketing", "sms"}, s.laneNames())
	s.cfg.Templates = "emails"
	require.Equal(t, []string{"ticket", "marketing", "urgent", "transactional", "urgent-sms", "sms"}, s.laneNames())
}
