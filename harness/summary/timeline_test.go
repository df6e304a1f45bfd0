package summary

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestTheTimelineLeavesOutTheTicketsForTheLogReader(t *testing.T) {
	h := &evidence.History{Phases: []evidence.Phase{{Name: "faults", At: 10e9}, {Name: "reconcile", At: 20e9}}, End: 30e9}
	during := Mail{Intended: 15e9}
	require.Equal(t, []Mail{during}, timelineOf(h, []Mail{{Intended: 5e9}, during, {Intended: 25e9}}, 5000).Mails)
	require.Empty(t, timelineOf(h, []Mail{{Intended: 5e9}}, 5000).Mails)
	require.Nil(t, timelineOf(&evidence.History{}, nil, 0))
}
