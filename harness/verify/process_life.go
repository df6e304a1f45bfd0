package verify

import (
	"math"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// life is what happened to one process.
type life struct {
	deaths []int64
	pauses []span
	// cleanExits are the deaths that excuse no duplicate: see [processLog.markCleanExits].
	cleanExits []int64
	restarts   []span
	// forcedStops are the times in which a stopping process gave its attempts up: see [processLog.markForcedStops].
	forcedStops []span
}

// interrupted reports a death or a pause in [from, to].
func (l *life) interrupted(from, to int64) bool {
	_, ok := l.interruptedAt(from, to)
	return ok
}

// interruptedAt is when the first death or pause in [from, to] began.
func (l *life) interruptedAt(from, to int64) (at int64, ok bool) {
	at = math.MaxInt64
	for _, death := range l.deaths {
		if death >= from && death <= to {
			at = min(at, death)
		}
	}
	for _, s := range l.pauses {
		if s.from <= to && s.to >= from {
			at = min(at, s.from)
		}
	}
	return at, at != math.MaxInt64
}

func (l *life) withoutCleanExits() *life {
	if len(l.cleanExits) == 0 {
		return l
	}
	deaths := slices.DeleteFunc(slices.Clone(l.deaths), func(at int64) bool { return slices.Contains(l.cleanExits, at) })
	return &life{deaths: deaths, pauses: l.pauses}
}

func (l *life) endPause(at int64) {
	if n := len(l.pauses); n > 0 && l.pauses[n-1].to > at {
		l.pauses[n-1].to = at
	}
}

// maxRestart is the longest start that excuses a late email. notifyd waits 15 s for the partitions of a dead peer.
const maxRestart = 20 * time.Second

// followRestart notes the time from each start after a death to the log's line "ready". /readyz does not end it,
// because a process takes requests before it sends.
func (l *life) followRestart(p evidence.Process) {
	loggedReady := p.Event == "ready" && p.Detail == ""
	isOver := loggedReady || p.Event == "killed" || p.Event == "exited"
	switch {
	case p.Event == "started" && len(l.deaths) > 0:
		l.restarts = append(l.restarts, span{from: p.At, to: p.At + int64(maxRestart)})
	case isOver && len(l.restarts) > 0:
		last := &l.restarts[len(l.restarts)-1]
		last.to = min(last.to, p.At)
	}
}
