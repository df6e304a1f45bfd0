package sendafter

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheQueueIsShortAndNeverRunsDry(t *testing.T) {
	t.Parallel()
	const roundsToLearn = 8
	var p pace
	ready := 0
	for _, perRound := range []int{1, 20, 200, 100, 400, 250} {
		for round := range 50 {
			p.queued = ready + p.limit(ready)
			ready = max(0, p.queued-perRound)
			if round >= roundsToLearn {
				require.GreaterOrEqual(t, p.queued, perRound, "the lane has enough")
				require.LessOrEqual(t, p.queued, max(2*perRound, 4), "a receipt waits two rounds")
			}
		}
	}
}

func TestAQueueThatStandsStillGetsNoReminder(t *testing.T) {
	t.Parallel()
	require.Zero(t, pace{queued: 100}.limit(100))
	require.Zero(t, pace{queued: 100}.limit(5000), "others have filled it")
}
