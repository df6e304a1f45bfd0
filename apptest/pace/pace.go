// Package pace decides when a trial moves the application's clock, orders again, and ends. Each decision is a function
// of what the trial has seen: the package starts nothing, and never waits.
package pace

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
)

// ladder is how far the clock is moved, step by step, since something last happened. A run without a
// fault only needs to see what the steps cause.
var (
	ladder = []time.Duration{
		10 * time.Second, 30 * time.Second, time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute,
		30 * time.Minute, time.Hour, 5 * time.Hour, facts.Horizon,
	}
	learningSweep = []time.Duration{time.Hour, facts.Horizon}
)

const (
	// farthest limits the sum of all steps.
	farthest = 4 * facts.Horizon
	// leastFirstQuiet is for the first run, which does not know yet what is missing.
	leastFirstQuiet = 5 * time.Second
	// The limits of the time that the application gets to act on a step.
	leastDwell, mostDwell = 500 * time.Millisecond, 15 * time.Second
	// shortRetry is the longest delay of a queued retry that is awaited beyond within. Celery's default is 3 minutes.
	shortRetry = 200 * time.Second
	// stepsBack is how much lower on the ladder a new climb begins than the last one has ended.
	stepsBack = 2
	// noteWithin replaces a longer within after an outage that the file does not ask for.
	noteWithin = 15 * time.Second
	// timerDelays is how many of the longest delay between its retries a timer in memory gets after an outage.
	timerDelays = 10
	// schedulerPeriod is how long a scheduler may sleep before it looks at the clock: cron and its like wake once a minute.
	schedulerPeriod = time.Minute
)

// Manner is the purpose of a run.
type Manner int

const (
	Hurried  Manner = iota // with a fault
	Patient                // the same, but the clock stands until within is over
	Wary                   // the same, but for a minute at most
	Learning               // without a fault
)

// History is what a run has been through when its [Pace] takes over.
type History struct {
	Start time.Duration // replaces a shorter within until a sender that has to start shows itself
	// Killed doubles [facts.RealEnd]. Queues take up to a minute to notice a dead worker, on timers that no step
	// shortens. After a step such an email looks late, and the whole run has to be repeated.
	Killed bool
	// Terminated is true if a process has got SIGTERM. Like a killed one, it may have left a job behind.
	Terminated bool
	// Stand is how long after the fault a repeat leaves the clock alone, so that the timers in memory end which
	// may have sent a duplicate in the first run.
	Stand      time.Duration
	Outage     *record.Outage // nil unless a long one has passed
	BehindDead bool           // a good address has ordered after many dead ones
}

// Pace decides when the clock is moved, and when a run is over.
//
// It acts only when the application is calm. While an email is awaited, it climbs the [ladder], and gives the
// application a dwell to act on each step; the run ends with within, or when a scheduler has seen the last step. When
// nothing is awaited, it sweeps the clock over a day, to show what would be sent again later, and ends the run.
// [Outage] and [Dead] come before it.
type Pace struct {
	record.Settings
	History
	how   Manner
	clock bool
	first bool          // the first run of all
	dwell time.Duration // after a step
	Began int64
	// AwaitsScheduler is false where an email that a scheduler brings would not change the verdict.
	AwaitsScheduler bool

	Stepped  int64           // when the clock was last moved
	step     int             // index of the next step in ladder
	base     time.Duration   // from which the ladder counts
	progress int64           // of the view, when the ladder was begun
	sweep    []time.Duration // the steps that are left for when nothing is awaited
}

// DwellOf is the time that an application gets to act on a step. One that took a while to see an order takes as long
// to see the new time.
func DwellOf(m *facts.Model) time.Duration {
	dwell := application.ClockLag + min(max(leastDwell, 2*m.Latency), mostDwell)
	if m.Again > time.Second { // a cron job
		return max(dwell, min(m.Again+time.Second, mostDwell))
	}
	return dwell
}

// New returns the pace of a run that begins to wait now. clock is false if its clock cannot be moved.
func New(m *facts.Model, how Manner, clock bool, now int64, h History) *Pace {
	p := &Pace{
		Settings: m.Settings, History: h, how: how, clock: clock, first: m.Transport == "", dwell: DwellOf(m),
		Began: now, base: m.Delay, sweep: []time.Duration{facts.Horizon},
	}
	if m.Again > time.Second { // a cron job
		p.Quiet = max(p.Quiet, min(m.Again+time.Second, p.Within/2))
	}
	if h.Outage != nil || h.BehindDead {
		p.WithinWritten = false // no email is late then
	}
	p.AwaitsScheduler = how != Learning && !p.WithinWritten
	switch {
	case h.Outage == nil:
	case m.Outage == 0: // only a note depends on it
		p.AwaitsScheduler = false
		p.Within = min(p.Within, noteWithin)
		p.step = slices.Index(ladder, time.Hour) + stepsBack
	case !h.Outage.FollowsClock: // a timer in memory may be running
		p.Within = max(p.Within, min(timerDelays*h.Outage.MaxDelay, shortRetry))
	}
	switch {
	case how == Learning && p.first:
		// Only silence ends it, and a busy machine can be silent for longer than a short quiet.
		p.sweep, p.Quiet = nil, max(p.Quiet, leastFirstQuiet)
	case how == Learning && judge.NeedsSmallSteps(m):
		p.sweep = judge.SmallSteps()
	case how == Learning && m.Outage > time.Hour: // to learn which reminders fall due in it
		p.sweep = []time.Duration{time.Hour, m.Outage, facts.Horizon}
	case how == Learning:
		p.sweep = learningSweep
	}
	return p
}

// Move is what to do next; the zero value is to wait.
type Move struct {
	End   bool
	Ahead time.Duration // set the clock
	Sweep bool          // although nothing is awaited
}

// Calm reports whether nothing has happened for a while.
func (p *Pace) Calm(v facts.View, now int64) bool {
	return !v.Busy && facts.Since(now, max(v.Active, p.Began)) >= p.Quiet
}

// deadline is the end of within, or of a queued retry that is due soon.
func (p *Pace) deadline(v facts.View) int64 {
	end := max(p.endOfWithin(v), v.Ended+p.Stand.Nanoseconds(), v.AwaitedUntil)
	for _, retry := range v.Retries {
		if retry.Delay > 0 && retry.Delay <= shortRetry {
			end = max(end, retry.Deadline)
		}
	}
	return end
}

// end is the deadline, or the later instant by which a scheduler has seen the last step, and its work has begun. A step
// ends no sleep, and nothing outside a process shows which timers it has.
func (p *Pace) end(v facts.View) int64 {
	interrupted := p.Killed || p.Terminated
	mayRepeat := interrupted && v.Pending > 0 // a job whose email has arrived, and whose lease is over
	mayBeScheduled := mayRepeat || (v.Missing && v.Pending != 0)
	if !p.AwaitsScheduler || !mayBeScheduled || p.Stepped == 0 {
		return p.deadline(v)
	}
	return max(p.deadline(v), p.Stepped+(schedulerPeriod+p.dwell+p.Quiet).Nanoseconds())
}

// maxAhead keeps a step from ending the lease of a retry that a worker holds on a timer: both would send it. The
// limit ends with the wait if another email is missing, which may need the clock.
func (p *Pace) maxAhead(v facts.View, over bool) (limit time.Duration, limited bool) {
	for _, retry := range v.Retries {
		if retry.Held {
			limited = !over || !v.Unqueued
		}
		limit = max(limit, retry.Ahead+time.Second)
	}
	return limit, limited
}

// endOfWithin is later for the default, which also waits for an application that is slow but gets on.
func (p *Pace) endOfWithin(v facts.View) int64 {
	if p.WithinWritten {
		return v.Ended + p.Within.Nanoseconds()
	}
	if v.Starting {
		return v.Ended + max(p.Within, p.Start).Nanoseconds()
	}
	return max(v.Ended, v.Progress) + p.Within.Nanoseconds()
}

// Status says what the run is waiting for.
func (p *Pace) Status(v facts.View, now int64) string {
	text := "waits for further emails"
	switch {
	case v.Busy:
		text = "waits for an email that is being sent"
	case len(v.Retries) > 0:
		text = "waits for a queued retry"
	case v.Missing:
		text = "waits for missing emails"
	case v.Pending > 0:
		text = fmt.Sprintf("waits while pending is %d", v.Pending)
	case v.Doubt != facts.Sure:
		text = "waits for a possible duplicate"
	}
	if left := time.Duration(p.end(v) - now); v.Missing && left >= time.Second {
		text += ", " + judge.About(left) + " left"
	}
	if v.Ahead > 0 {
		text += ", clock moved forward by " + judge.About(v.Ahead)
	}
	return text
}

// Next returns what to do now.
func (p *Pace) Next(v facts.View, now int64) Move {
	over := now >= p.deadline(v)
	if !p.Calm(v, now) || !v.Asked {
		// An application that never comes to rest has no moment for a step.
		late := facts.Since(now, max(p.end(v), p.Stepped))
		return Move{End: late > 2*p.Quiet+p.dwell && !v.Busy || late > facts.LongestAttempt}
	}
	if v.Silence {
		return Move{End: true}
	}
	if facts.Since(now, p.Stepped) < p.dwell || p.Stand > 0 && facts.Since(now, v.Ended) < p.Stand {
		return Move{}
	}
	idle := facts.Since(now, max(v.Active, p.Began))
	awaited := v.Missing || v.Fewer || v.Pending > 0 || v.Doubt == facts.Unanswered && (v.Pending < 0 || idle < 3*p.Quiet)
	if awaited {
		if p.how == Wary && !over && facts.Since(now, v.Ended) < facts.RealEnd {
			return Move{}
		}
		if ahead, ok := p.climb(v, over); ok {
			p.Stepped = now
			return Move{Ahead: ahead}
		}
		if now < p.end(v) {
			return Move{}
		}
	}
	if p.clock && v.Follows && len(p.sweep) > 0 && !v.Missing && v.Ahead < facts.Horizon {
		m := Move{Ahead: p.base + p.sweep[0], Sweep: true}
		p.Stepped, p.sweep = now, p.sweep[1:]
		return m
	}
	return Move{End: over || v.Doubt == facts.Sure || idle >= max(2*p.Quiet, 5*time.Second)}
}

// climb returns the next step while something is awaited, if one is due.
func (p *Pace) climb(v facts.View, over bool) (ahead time.Duration, ok bool) {
	if !p.clock || !v.Follows || p.how == Learning && (!v.Missing || !over && v.Ahead == 0) || p.how == Patient && !over {
		return 0, false
	}
	if last := max(v.Progress, v.Ended); last > p.progress { // the next email will need about the same step
		p.progress, p.base = last, v.Ahead
		p.step = max(0, p.step-stepsBack)
	}
	if over && v.Ahead == p.base { // so much has passed by itself
		p.step = max(p.step, slices.IndexFunc(ladder, func(d time.Duration) bool { return d >= p.Within }))
	}
	if p.step == len(ladder) || v.Ahead >= farthest {
		return 0, false
	}
	ahead = p.base + ladder[p.step]
	if limit, limited := p.maxAhead(v, over); limited && ahead > limit {
		if ahead = limit; ahead-v.Ahead < time.Second {
			return 0, false
		}
	}
	realEnd := facts.RealEnd
	if p.Killed {
		realEnd *= 2
	}
	if most := v.AheadAtEnd + p.Within - realEnd; p.WithinWritten && v.Missing && !over && ahead > most {
		return most, most-v.Ahead >= time.Second
	}
	p.step++
	return ahead, ahead > v.Ahead
}
