package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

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

// restartingBetween reports a restart in [from, to] that may delay emails.
func (e *Evidence) restartingBetween(from, to int64) bool {
	if e.Meta == nil || e.Meta.Params[evidence.ParamAwaitsBacklog] == "" {
		return false
	}
	for _, l := range e.lives {
		if slices.ContainsFunc(l.restarts, func(s span) bool { return s.from <= to && s.to >= from }) {
			return true
		}
	}
	return false
}
