package budget

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALateReplyIsCountedAtItsOwnTime(t *testing.T) {
	t.Parallel()
	h := history{{time.Second, 1}, {3 * time.Second, 1}}
	h = h.add(time.Second+cellWidth/2, 1, cellWidth)
	h = h.add(2*time.Second, 1, cellWidth)
	h = h.add(0, 1, cellWidth)
	require.Equal(t, history{{0, 1}, {time.Second, 2}, {2 * time.Second, 1}, {3 * time.Second, 1}}, h)
}

func TestAClosureIsMeasuredWithoutLaterReplies(t *testing.T) {
	t.Parallel()
	const closedAt = time.Minute
	s := state{
		Pace: pace{Limit: 100, Confirmed: 1}, ClosedAt: closedAt, ThrottledAt: closedAt,
		Accepted: history{{closedAt - time.Second, 100}, {closedAt + cellWidth, 30}},
	}
	s.accepted(event{began: closedAt + time.Second, at: closedAt + time.Second}, Limits{})
	require.Equal(t, throttlePeriod{Highest: 100, Latest: 100}, s.Closure)
}

func TestARequestFromBeforeTheLastCutOpensNoClosure(t *testing.T) {
	t.Parallel()
	const cutAt = time.Minute
	s := state{Pace: pace{Limit: 100, CutAt: cutAt}, OpenedAt: cutAt - time.Second}
	s.throttled(event{began: cutAt - time.Millisecond, at: cutAt + time.Second})
	require.Zero(t, s.ClosedAt)
	s.throttled(event{began: cutAt, at: cutAt + time.Second})
	require.Equal(t, cutAt+time.Second, s.ClosedAt)
}

func TestASlowWriteCausesASmallerBurstAtALearnedLimit(t *testing.T) {
	t.Parallel()
	burst := func(s state, l Limits) (requests int) {
		for ; s.Next <= time.Minute; requests++ {
			s.take(time.Minute, Marketing, l, maxLag)
		}
		return requests
	}
	require.Less(t, burst(state{Pace: pace{Limit: 100}}, Limits{}), burst(state{}, Limits{Rate: 100}))
}
