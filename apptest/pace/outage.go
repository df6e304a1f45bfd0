package pace

import (
	"slices"
	"time"

	"mailproof/apptest/facts"
)

// Outage decides how the clock passes through a long outage, once the first attempt has failed.
//
// An application gives up after some number of attempts, so the outage must bring as many retries as real time would.
// One step over four hours would bring a single one. So the clock moves in small steps, and after each the pace waits
// for a retry. The step grows when it brings none, because the delays have grown, and after many retries, so that the
// outage ends. With a retry each minute, the steps are 15 s, 30 s, 60 s, 60 s, and so on.
//
// A retry after a step proves nothing by itself: a timer in memory may have ended just then. So the clock stands
// twice, at the beginning and after a sixteenth of the outage. If no retry comes while it stands, and the later ones
// come sooner than that one did, the retries follow the clock. A cron job has no timers, and needs no such proof.
type Outage struct {
	length time.Duration
	delay  time.Duration // by which the clock was ahead when the outage began
	Dwell  time.Duration // the wait for a retry after a step
	growth float64       // of the step
	// forNote is true if no verdict depends on the outage, so that it may be less thorough.
	forNote bool

	state       outageState
	Passed      time.Duration   // of the outage
	step        time.Duration   // the next one
	retriesLeft int             // before the step grows although it brings retries
	stands      []time.Duration // the times of the outage from which the clock still has to stand once
	proof       clockProof
}

// outageState says what the last move was.
type outageState int

const (
	outageBegun   outageState = iota // none
	clockStanding                    // a wait without a step
	clockStepped                     // a step, and a wait
)

const (
	firstOutageStep = 15 * time.Second
	// standDwells is for how many dwells the clock stands.
	standDwells = 3
	// overdueGrowth multiplies a step that can pass over no queued retry.
	overdueGrowth = 4
	// The retries that are followed one by one, and the growth of the step. A verdict is worth more time than a note.
	NoteRetries, verdictRetries = 8, 50
	noteGrowth, verdictGrowth   = 2, 1.5
	minVerdictDwell             = 3 * time.Second
)

// NewOutage is for an outage of this length. noTimers is true for an application that only has cron jobs.
func NewOutage(m *facts.Model, length time.Duration, noTimers bool) *Outage {
	p := &Outage{
		length: length, delay: m.Delay, Dwell: DwellOf(m), forNote: m.Outage == 0,
		growth: noteGrowth, retriesLeft: NoteRetries, step: firstOutageStep,
	}
	if !p.forNote {
		p.Dwell = max(p.Dwell, minVerdictDwell)
		p.growth, p.retriesLeft = verdictGrowth, verdictRetries
	}
	if !noTimers {
		p.stands = []time.Duration{0, length / 16}
	}
	return p
}

// OutageView is what the last move has shown.
type OutageView struct {
	Attempted bool
	Gap       time.Duration // of real time between that attempt and the one before
	Queued    []facts.Retry
}

// OutageMove is to set the clock, and to wait for an attempt, unless it ends the outage.
type OutageMove struct {
	Ahead time.Duration // 0 leaves the clock alone
	Wait  time.Duration
	End   bool
	// Pointless ends it early: the retries wait on a timer that no step shortens.
	Pointless bool
}

// FollowsClock reports whether the steps have been shown to bring the retries forward.
func (p *Outage) FollowsClock() bool { return p.proof.follows }

// Next returns the move that follows what the last one has shown.
func (p *Outage) Next(v OutageView) OutageMove {
	switch p.state {
	case outageBegun:
	case clockStanding:
		if !v.Attempted {
			p.proof.silence = standDwells * p.Dwell
		}
	case clockStepped:
		p.adaptStep(v)
	}
	mustStand := p.state != clockStanding && len(p.stands) > 0 && p.Passed >= p.stands[0]
	switch {
	case p.Passed >= p.length:
		return OutageMove{End: true}
	case mustStand && v.Attempted:
		p.state, p.stands = clockStanding, p.stands[1:]
		return OutageMove{Wait: standDwells * p.Dwell}
	case slices.ContainsFunc(v.Queued, func(r facts.Retry) bool { return r.Held || r.InBroker }):
		return OutageMove{End: true, Pointless: true}
	}
	p.state, p.Passed = clockStepped, min(p.length, p.Passed+p.step)
	return OutageMove{Ahead: p.delay + p.Passed, Wait: p.Dwell}
}

// adaptStep chooses the next step by what the last one has brought.
func (p *Outage) adaptStep(v OutageView) {
	if !v.Attempted || p.retriesLeft <= 0 {
		p.step = time.Duration(p.growth * float64(p.step))
	}
	switch {
	case !v.Attempted && p.forNote && allOverdue(v.Queued, p.delay+p.Passed):
		p.step *= overdueGrowth
	case !v.Attempted:
	case p.proof.silence > 0:
		p.proof.afterStand(v.Gap)
	default:
		p.proof.afterStep(v.Gap)
		p.retriesLeft--
	}
}

// allOverdue reports whether the queue shows retries, and each of them was due before the clock was so far ahead.
func allOverdue(retries []facts.Retry, ahead time.Duration) bool {
	mayWait := func(r facts.Retry) bool { return r.Delay == 0 || r.Ahead >= ahead }
	return len(retries) > 0 && !slices.ContainsFunc(retries, mayWait)
}

// clockProof compares the gaps between retries, in real time. Those of a timer in memory never shrink.
type clockProof struct {
	silence time.Duration   // for which the clock has stood without a retry; 0 once the next one has come
	limit   time.Duration   // a gap below it was shortened by a step
	gaps    []time.Duration // since the limit was set
	follows bool            // two gaps in three are below the limit
}

// afterStand takes the first gap that includes a silence.
func (c *clockProof) afterStand(gap time.Duration) {
	*c = clockProof{limit: gap - c.silence/2, follows: c.follows}
}

func (c *clockProof) afterStep(gap time.Duration) {
	c.gaps = append(c.gaps, gap)
	slices.Sort(c.gaps)
	c.follows = c.gaps[len(c.gaps)*2/3] < c.limit
}
