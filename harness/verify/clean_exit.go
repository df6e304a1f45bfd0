package verify

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// signalDelay is how long after a SIGTERM a busy harness may record it.
const signalDelay = 2 * time.Second

// markCleanExits finds the exits that excuse no duplicate: with status 0, after one SIGTERM. Such a
// process had time to finish its attempts and to record their outcomes. That is not so if its time
// for this was over, or if the database could not be written.
func (e *Evidence) markCleanExits(drain time.Duration) {
	signals := map[int][]int64{} // by process id
	for i := range e.Processes {
		p := &e.Processes[i]
		switch got := signals[p.PID]; {
		case p.Event == "started":
			delete(signals, p.PID)
		case p.Event == "terminated":
			signals[p.PID] = append(got, p.At)
		case p.Event != "exited" || p.Detail != "exit status 0" || len(got) != 1 || e.lives[p.Name] == nil:
		case time.Duration(p.At-got[0]) < drain-signalDelay && e.excusing(evidence.FailedWrite, overlaps(p.At-sameInstant, p.At)) == nil:
			l := e.lives[p.Name]
			l.cleanExits = append(l.cleanExits, p.At)
		}
	}
}

// markForcedStops finds the times from a second SIGTERM, or from the end of the drain, until the process has exited.
func (e *Evidence) markForcedStops(drain time.Duration) {
	forcedAt := map[int]int64{} // by process id
	for _, p := range e.Processes {
		from, signalled := forcedAt[p.PID]
		switch l := e.lives[p.Name]; {
		case p.Event == "terminated" && signalled:
			forcedAt[p.PID] = min(from, p.At)
		case p.Event == "terminated":
			forcedAt[p.PID] = p.At + int64(drain)
		case p.Event == "started":
			delete(forcedAt, p.PID)
		case p.Event == "exited" && signalled && from <= p.At && l != nil:
			l.forcedStops = append(l.forcedStops, span{from, p.At})
		}
	}
}

// crash is [Evidence.death] without the clean exits.
func (e *Evidence) crash(a *evidence.Attempt, from, to int64) (name string, at int64) {
	for _, name := range e.makers(a) {
		for _, at := range e.lives[name].withoutCleanExits().deaths {
			if at >= from && at <= to {
				return name, at
			}
		}
	}
	return "", 0
}

func (l *life) withoutCleanExits() *life {
	if len(l.cleanExits) == 0 {
		return l
	}
	deaths := slices.DeleteFunc(slices.Clone(l.deaths), func(at int64) bool { return slices.Contains(l.cleanExits, at) })
	return &life{deaths: deaths, pauses: l.pauses}
}

// stoppedDuring names a clean exit that came while the email's row was owned for this attempt, as
// the end of a finding. It returns "" if there was none.
func (e *Evidence) stoppedDuring(m *Mail, a *evidence.Attempt) string {
	name := e.process(a.Client)
	if name == "" || !slices.ContainsFunc(e.lives[name].cleanExits, func(at int64) bool {
		return at >= a.From && at <= e.leaseStart(m, a)+e.Meta.Lease.Nanoseconds()
	}) {
		return ""
	}
	return "; " + name + " got SIGTERM, and had to finish that attempt before it ended"
}
