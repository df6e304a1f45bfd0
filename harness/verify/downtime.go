package verify

import (
	"slices"
	"time"
)

// downtime returns when a process did no work: during a pause, and from a signal or its death until it
// logged that it was ready again. A start counts for at most maxStart.
func (e *Evidence) downtime(name string, maxStart time.Duration) spans {
	all := slices.Clone(e.lives[name].pauses)
	var down *span // the latest stop, until the process is ready again
	for _, p := range e.Processes {
		if p.Name != name {
			continue
		}
		if down != nil && p.At > down.to {
			all = append(all, *down)
			down = nil
		}
		stops := p.Event == "terminated" || p.Event == "killed" || p.Event == "exited"
		switch {
		case stops && down == nil:
			down = &span{from: p.At, to: e.End}
		case down == nil:
		case stops:
			down.to = e.End
		case p.Event == "started":
			down.to = p.At + int64(maxStart)
		case p.Event == "ready" && p.Detail == "":
			down.to = p.At
		}
	}
	if down != nil {
		all = append(all, *down)
	}
	return union(all)
}

// allDown returns when none of these processes did any work.
func (e *Evidence) allDown(names []string, maxStart time.Duration) spans {
	if len(names) == 0 {
		return nil
	}
	down := e.downtime(names[0], maxStart)
	for _, name := range names[1:] {
		down = down.intersect(e.downtime(name, maxStart))
	}
	return down
}

// startTime is how long a process may need from its start until it handles events. Its line "ready" can come
// much later: that line waits for the backlog, so a slow bridge would excuse itself.
const startTime = 5 * time.Second

// ownerDown returns when work that one of these processes owns may have had no owner. Another one takes the work
// over after takeover at the latest, and a new owner needs recovery to begin.
func (e *Evidence) ownerDown(names []string, takeover, recovery time.Duration) []span {
	var all []span
	for _, name := range names {
		for _, s := range e.downtime(name, startTime) {
			all = append(all, span{from: s.from, to: min(s.to, s.from+int64(takeover))})
		}
	}
	all = append(all, e.allDown(names, startTime)...)
	for i := range all {
		all[i].to += int64(recovery)
	}
	return all
}
