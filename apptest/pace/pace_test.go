package pace

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// glance is the time between two decisions.
const glance = 100 * time.Millisecond

// paced runs a pace against an application whose missing emails come one after the other, each due
// after the one before: on the clock that is moved, or else on a timer in memory.
type paced struct {
	settings record.Settings
	how      Manner
	history  History
	noClock  bool
	view     facts.View
	missing  int
	due      time.Duration
	inMemory bool
	// The application looks at its clock after wakes, and then once a minute. With 0 it always does.
	wakes time.Duration
}

// run returns how long it took in real time, how far the clock was moved, and how many emails are still missing.
func (c paced) run() (took, ahead time.Duration, missing int) {
	c.settings.Quiet = 2 * time.Second
	if c.settings.Within == 0 {
		c.settings.Within = time.Minute
	}
	const began = int64(time.Hour)
	p, v := New(&facts.Model{Settings: c.settings, Transport: "smtp"}, c.how, !c.noClock, began, c.history), c.view
	v.Ended, v.Asked, v.Follows = began, true, true
	var last time.Duration
	for ; ; took += glance {
		now, own := began+took.Nanoseconds(), took
		if !c.inMemory {
			own += v.Ahead
		}
		awake := c.wakes == 0 || took%time.Minute == c.wakes
		if awake && c.missing > 0 && c.due > 0 && own-last >= c.due {
			c.missing, last, v.Active, v.Progress = c.missing-1, own, now, now
		}
		v.Missing = c.missing > 0
		switch next := p.Next(v, now); {
		case next.End:
			return took, v.Ahead, c.missing
		case next.Ahead > 0:
			v.Ahead = next.Ahead
		}
	}
}

func TestAfterAKillNoStepMakesARecoveredJobLookLate(t *testing.T) {
	const recovery = 70 * time.Second
	for _, within := range []time.Duration{2 * time.Minute, 10 * time.Minute} {
		p := New(&facts.Model{Settings: record.Settings{Within: within, WithinWritten: true}, Transport: "smtp"}, Hurried, true, 0, History{Killed: true})
		v := facts.View{Missing: true, Asked: true, Follows: true}
		for now := time.Duration(0); now < recovery; now += glance {
			v.Ahead = max(v.Ahead, p.Next(v, now.Nanoseconds()).Ahead)
		}
		require.LessOrEqual(t, v.Ahead+recovery, within)
		require.Equal(t, within > 2*time.Minute, v.Ahead > 0, "a long lease still ends early")
	}
}

func TestWhenARunEnds(t *testing.T) {
	const s = time.Second
	written := func(within time.Duration) record.Settings {
		return record.Settings{Within: within, WithinWritten: true}
	}
	unknown := facts.View{Pending: -1}
	for name, c := range map[string]struct {
		paced
		least, most time.Duration // of simulated time
		left        int
	}{
		"soon after all emails have arrived":          {paced{view: unknown}, 2 * s, 4 * s, 0},
		"a little later after a kill":                 {paced{view: facts.View{Pending: -1, Doubt: facts.Interrupted}}, 5 * s, 6 * s, 0},
		"after within, if a reply was lost":           {paced{view: facts.View{Pending: -1, Doubt: facts.Unanswered}}, 60 * s, 61 * s, 0},
		"unless nothing is pending":                   {paced{view: facts.View{Doubt: facts.Unanswered}}, 6 * s, 10 * s, 0},
		"pending does not shorten the wait":           {paced{missing: 1}, 60 * s, 61 * s, 1},
		"a retry after five minutes takes seconds":    {paced{missing: 1, due: 5 * time.Minute}, 8 * s, 13 * s, 0},
		"also twenty of them, one after the other":    {paced{missing: 20, due: 5 * time.Minute}, 0, 120 * s, 0},
		"also with a long within":                     {paced{settings: written(time.Hour), missing: 1, due: 5 * time.Minute}, 8 * s, 13 * s, 0},
		"a short within passes in real time":          {paced{settings: written(30 * s), missing: 1, due: 20 * s}, 22 * s, 24 * s, 0},
		"and then the clock shows what is only late":  {paced{settings: written(30 * s), missing: 1, due: 5 * time.Minute}, 30 * s, 40 * s, 0},
		"a second run does not move the clock early":  {paced{how: Patient, missing: 1, due: 5 * time.Minute}, 60 * s, 70 * s, 0},
		"a timer in memory gets all of within":        {paced{missing: 1, due: 55 * s, inMemory: true}, 55 * s, 60 * s, 0},
		"a slow application that gets on is awaited":  {paced{noClock: true, missing: 20, due: 10 * s}, 200 * s, 203 * s, 0},
		"without a clock, within is the end":          {paced{noClock: true, missing: 1, due: 5 * time.Minute}, 60 * s, 61 * s, 1},
		"the silent connection has done the waiting":  {paced{view: facts.View{Silence: true}, missing: 5}, 2 * s, 3 * s, 5},
		"an attempt that never ends does not hold it": {paced{view: facts.View{Busy: true}, missing: 1}, 60 * s, 181 * s, 1},
	} {
		took, ahead, left := c.run()
		require.Equal(t, c.left, left, name)
		require.GreaterOrEqual(t, took, c.least, name)
		require.LessOrEqual(t, took, c.most, name)
		if c.noClock || c.view.Busy || c.view.Silence {
			require.Zero(t, ahead, name)
		} else {
			require.GreaterOrEqual(t, ahead, min(facts.Horizon, 5*time.Minute), name)
		}
	}
}

func TestASchedulerThatWakesOnceAMinuteSeesTheLastStep(t *testing.T) {
	for wakes := time.Second; wakes < time.Minute; wakes += time.Second {
		for _, pending := range []int{1, -1} {
			_, _, left := paced{view: facts.View{Pending: pending}, missing: 1, due: 24 * time.Hour, wakes: wakes}.run()
			require.Zero(t, left, "it first wakes after %s, and pending is %d", wakes, pending)
		}
	}
	lost := paced{view: facts.View{Pending: -1}, missing: 1}
	took, _, _ := lost.run()
	require.Less(t, took, 90*time.Second)

	lost.settings = record.Settings{Within: 10 * time.Second, WithinWritten: true}
	took, _, _ = lost.run()
	require.Less(t, took, 30*time.Second, "an email that came then would be late")
}

func TestASchedulerMayRepeatAJobThatIsPendingAfterAKillOrSIGTERM(t *testing.T) {
	for _, h := range []History{{Killed: true}, {Terminated: true}} {
		after := func(pending int) time.Duration {
			took, _, _ := paced{history: h, view: facts.View{Pending: pending}}.run()
			return took
		}
		lastStep := time.Duration(len(ladder)) * leastDwell
		require.Greater(t, after(1), lastStep+schedulerPeriod, "%+v", h)
		require.Less(t, after(0), 15*time.Second, "%+v", h)
	}
}

func TestStartTimeoutCountsOnlyUntilTheSenderShowsItself(t *testing.T) {
	m := facts.ModelOf(record.Learned{Settings: record.Settings{Within: time.Minute}})
	p := New(m, Hurried, false, 0, History{Start: 3 * time.Minute})
	killed := []application.Event{{At: 2, Process: "worker", What: application.Killed}}
	deadline := func(attempt int64) time.Duration {
		r := &facts.Record{Rows: []ledger.Attempt{{From: attempt, To: attempt}}, Events: killed, Closed: 4}
		return time.Duration(p.deadline(m.View(r)))
	}
	require.Equal(t, 3*time.Minute, deadline(1))
	require.Equal(t, time.Minute, deadline(3))
}

func TestAQueuedRetryIsAwaitedIfItIsDueSoon(t *testing.T) {
	for delay, arrives := range map[time.Duration]bool{3 * time.Minute: true, 5 * time.Minute: false} {
		retry := facts.Retry{Delay: delay, Deadline: int64(time.Hour + delay + time.Second), Held: true, Ahead: delay}
		p, v := New(&facts.Model{Settings: record.Settings{Within: time.Minute}, Transport: "smtp"}, Hurried, true, 0, History{}), facts.View{
			Ended: int64(time.Hour), Missing: true, Asked: true, Follows: true, Retries: []facts.Retry{retry},
		}
		now := v.Ended
		for next := (Move{}); !next.End; next, now = p.Next(v, now), now+int64(glance) {
			v.Ahead = max(v.Ahead, next.Ahead)
		}
		require.Equal(t, arrives, facts.Since(now, v.Ended) > delay)
		require.Equal(t, delay+time.Second, v.Ahead, "the clock makes the retry due, and ends no longer lease")
	}
}

func TestTheClockOfARepeatStandsUntilTheDuplicateWasDue(t *testing.T) {
	for _, missing := range []bool{true, false} {
		p := New(&facts.Model{Settings: record.Settings{Within: time.Minute}, Transport: "smtp"}, Patient, true, 0, History{Stand: 2 * time.Minute})
		v := facts.View{Missing: missing, Asked: true, Follows: true}
		require.Zero(t, p.Next(v, int64(p.Stand-time.Second)))
		require.Positive(t, p.Next(v, int64(p.Stand)).Ahead)
	}
}

func TestTheWaitAfterAnOutageOrDeadAddresses(t *testing.T) {
	const s = time.Second
	required := record.Settings{Outage: time.Hour}
	for name, c := range map[string]struct {
		paced
		want time.Duration
	}{
		"a note gets a short wait":      {paced{history: History{Outage: &record.Outage{}}}, 15 * s},
		"a verdict gets all of within":  {paced{settings: required, history: History{Outage: &record.Outage{FollowsClock: true, MaxDelay: 9 * s}}}, 60 * s},
		"a timer in memory gets longer": {paced{settings: required, history: History{Outage: &record.Outage{MaxDelay: 9 * s}}}, 90 * s},
		"but not without limit":         {paced{settings: required, history: History{Outage: &record.Outage{MaxDelay: time.Hour}}}, shortRetry},
		"behind dead addresses the clock need not wait for a written within": {
			paced{settings: record.Settings{Within: time.Minute, WithinWritten: true}, history: History{BehindDead: true}, due: 30 * time.Minute}, 15 * s,
		},
	} {
		c.missing = 1
		took, _, _ := c.run()
		require.InDelta(t, c.want.Seconds(), took.Seconds(), 5, name)
	}
}
