package pace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

const defaultOutage = 4 * time.Hour

// retrier is an application whose first attempt has just failed.
type retrier struct {
	outage      time.Duration // of its file
	delay       time.Duration // before each retry
	maxAttempts int           // 0 for no limit
	sleeps      bool          // its delays pass in real time
	cron        bool
	queued      []facts.Retry
}

// passage is what an outage has done to a retrier.
type passage struct {
	attempts, steps, stands int
	ahead                   time.Duration
	follows, pointless      bool
}

func (a retrier) passOutage() passage {
	const reaction = 100 * time.Millisecond
	p := NewOutage(&facts.Model{Settings: record.Settings{Outage: a.outage}}, defaultOutage, a.cron)
	got, seen := passage{attempts: 1}, OutageView{Attempted: true, Queued: a.queued}
	var gap, skipped time.Duration // since the last attempt: in real time, and by steps
	for {
		m := p.Next(seen)
		switch {
		case m.End:
			got.follows, got.pointless = p.FollowsClock(), m.Pointless
			return got
		case m.Ahead == 0:
			got.stands++
		default:
			if !a.sleeps {
				skipped += m.Ahead - got.ahead
			}
			got.steps++
			got.ahead = m.Ahead
		}
		due := max(reaction, a.delay-gap-skipped)
		gap += min(due, m.Wait)
		seen.Attempted, seen.Gap = due <= m.Wait && got.attempts != a.maxAttempts, gap
		if seen.Attempted {
			got.attempts++
			gap, skipped = 0, 0
		}
	}
}

func TestHowTheClockPassesThroughAnOutage(t *testing.T) {
	overdue := []facts.Retry{{Delay: time.Second, Ahead: time.Second}}
	for name, c := range map[string]struct {
		retrier
		minAttempts, maxSteps, stands int
		follows                       bool
	}{
		"a note follows some retries":    {retrier{delay: time.Minute}, 15, 20, 2, true},
		"a verdict follows many":         {retrier{delay: time.Minute, outage: defaultOutage}, 60, 70, 2, true},
		"each of a few attempts is made": {retrier{delay: 5 * time.Minute, maxAttempts: 4}, 4, 15, 2, true},
		"a cron job needs no proof":      {retrier{delay: time.Minute, cron: true}, 15, 20, 0, false},
		"a short sleep proves nothing":   {retrier{delay: time.Second, sleeps: true}, 15, 20, 2, false},
		"nor does one beyond a stand":    {retrier{delay: 5 * time.Second, sleeps: true}, 3, 15, 2, false},
		"no retry lets the step double":  {retrier{maxAttempts: 1, cron: true}, 1, 10, 0, false},
		"an overdue queue allows more":   {retrier{maxAttempts: 1, cron: true, queued: overdue}, 1, 5, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.passOutage()
			require.Equal(t, defaultOutage, got.ahead)
			require.GreaterOrEqual(t, got.attempts, c.minAttempts)
			require.LessOrEqual(t, got.steps, c.maxSteps)
			require.Equal(t, c.stands, got.stands)
			require.Equal(t, c.follows, got.follows)
		})
	}
}

func TestTheClockIsNotMovedForARetryOnATimer(t *testing.T) {
	for _, retry := range []facts.Retry{{Held: true}, {InBroker: true}} {
		got := retrier{delay: time.Minute, sleeps: true, queued: []facts.Retry{retry}}.passOutage()
		require.True(t, got.pointless)
		require.Zero(t, got.steps)
	}
}

func TestLargeClockStepsNeedAQueueWhoseRetriesAreAllOverdue(t *testing.T) {
	overdue := facts.Retry{Delay: time.Second, Ahead: time.Minute}
	require.True(t, allOverdue([]facts.Retry{overdue}, time.Hour))
	require.False(t, allOverdue(nil, time.Hour), "no queue is seen")
	require.False(t, allOverdue([]facts.Retry{overdue, {Delay: time.Hour, Ahead: 2 * time.Hour}}, time.Hour))
	require.False(t, allOverdue([]facts.Retry{overdue, {}}, time.Hour), "a retry without a due time")
}
