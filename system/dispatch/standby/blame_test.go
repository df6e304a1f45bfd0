package standby

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/dispatch/scheduler"
)

func TestAProcessIsBlamedOnlyIfAPeerIsSeenToWork(t *testing.T) {
	type lanes = map[string]laneEntry
	const faultAt = time.Hour // by the database's clock
	before := faultAt - time.Second
	after := faultAt + time.Second
	for name, c := range map[string]struct {
		peer              lanes
		connected, blamed bool
	}{
		"it has sent since":           {peer: lanes{"marketing": {SentAt: after}}, blamed: true},
		"it has only sent before":     {peer: lanes{"marketing": {SentAt: before}}},
		"it has never sent":           {peer: lanes{"marketing": {}}},
		"it has sent, and now fails":  {peer: lanes{"marketing": {SentAt: after}, "ticket": {CutOff: true}}},
		"it fails at another account": {peer: lanes{"marketing": {SentAt: after}, "sms": {CutOff: true, BudgetPeer: "twilio"}}, blamed: true},
		"it connects":                 {peer: lanes{"marketing": {SentAt: before}}, connected: true, blamed: true},
		"its connections hang":        {peer: lanes{"marketing": {SentAt: before, CutOff: true}}, connected: true},
	} {
		epoch := time.Now()
		w := &Watch{roster: roster{
			entries: map[string]entry{"peer": {Lanes: c.peer}}, readAt: epoch.Add(3 * time.Minute), clockAtRead: faultAt + 2*time.Minute,
		}}
		state := scheduler.Reachability{Fault: errors.New("refused"), FailingSince: time.Minute, PeerIsConnected: c.connected}
		require.Equal(t, c.blamed, w.failsAlone(&lane{Lane: Lane{Name: "marketing", Epoch: epoch}, state: state}), name)
	}
}
