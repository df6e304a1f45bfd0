package verify

import (
	"slices"
	"sort"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// processLog says when each process of the system ran, was paused or ended, and which one made an attempt.
type processLog struct {
	events  []evidence.Process // by time
	lives   map[string]*life   // by name
	names   []string           // longest first
	senders []string           // of those, the ones that send
	clients map[string]string  // client name of an attempt → process; a cache
	runEnd  int64
	// awaitsBacklog says that a process which starts reads its backlog of events before it sends.
	awaitsBacklog bool
}

func newProcessLog(h *evidence.History, config *systemConfig, faults faultLog) *processLog {
	processes := &processLog{
		events: h.Processes, lives: map[string]*life{}, clients: map[string]string{}, runEnd: h.End,
		awaitsBacklog: config.Params[evidence.ParamAwaitsBacklog] != "",
	}
	processes.addLives(h.Final)
	processes.addSenders(h.Attempts)
	if config.drain > 0 {
		processes.markCleanExits(faults, config.drain)
		processes.markForcedStops(config.drain)
	}
	return processes
}

func (processes *processLog) addLives(final *evidence.Final) {
	for _, p := range processes.events {
		if final != nil && p.At > final.At {
			break // the run is over and the system is being stopped
		}
		l := processes.lives[p.Name]
		if l == nil {
			l = &life{}
			processes.lives[p.Name] = l
			processes.names = append(processes.names, p.Name)
		}
		l.followRestart(p)
		switch p.Event {
		case "killed", "exited":
			l.deaths = append(l.deaths, p.At)
			l.endPause(p.At)
		case "paused":
			l.pauses = append(l.pauses, span{from: p.At, to: processes.runEnd})
		case "resumed":
			l.endPause(p.At)
		}
	}
	// "notifyd-10.w3" belongs to notifyd-10, not to notifyd-1.
	slices.SortStableFunc(processes.names, func(a, b string) int { return len(b) - len(a) })
}

// addSenders finds the processes that send: those whose name, without its number,
// is that of a process which made an attempt. Without attempts it may be any.
func (processes *processLog) addSenders(attempts []evidence.Attempt) {
	kind := func(name string) string { return strings.TrimRight(name, "-0123456789") }
	kinds := map[string]bool{}
	for i := range attempts {
		if name := processes.ofClient(attempts[i].Client); name != "" {
			kinds[kind(name)] = true
		}
	}
	for _, name := range processes.names {
		if len(kinds) == 0 || kinds[kind(name)] {
			processes.senders = append(processes.senders, name)
		}
	}
}

// signalDelay is how long after a SIGTERM a busy harness may record it.
const signalDelay = 2 * time.Second

// markCleanExits finds the exits that excuse no duplicate: with status 0, after one SIGTERM. Such a
// process had time to finish its attempts and to record their outcomes. That is not so if its time
// for this was over, or if the database could not be written.
func (processes *processLog) markCleanExits(faults faultLog, drain time.Duration) {
	signals := map[int][]int64{} // by process id
	for i := range processes.events {
		p := &processes.events[i]
		switch got := signals[p.PID]; {
		case p.Event == "started":
			delete(signals, p.PID)
		case p.Event == "terminated":
			signals[p.PID] = append(got, p.At)
		case p.Event != "exited" || p.Detail != "exit status 0" || len(got) != 1 || processes.lives[p.Name] == nil:
		case time.Duration(p.At-got[0]) < drain-signalDelay && faults.excusing(evidence.FailedWrite, overlaps(p.At-sameInstant, p.At)) == nil:
			l := processes.lives[p.Name]
			l.cleanExits = append(l.cleanExits, p.At)
		}
	}
}

// markForcedStops finds the times from a second SIGTERM, or from the end of the drain, until the process has exited.
func (processes *processLog) markForcedStops(drain time.Duration) {
	forcedAt := map[int]int64{} // by process id
	for _, p := range processes.events {
		from, signalled := forcedAt[p.PID]
		switch l := processes.lives[p.Name]; {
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

// ofClient names the process that made an attempt: the one whose name the
// client's name starts with. "" when none does.
func (processes *processLog) ofClient(client string) string {
	if name, ok := processes.clients[client]; ok {
		return name
	}
	found := ""
	for _, name := range processes.names {
		rest, ok := strings.CutPrefix(client, name)
		if ok && (rest == "" || !isWordByte(rest[0])) {
			found = name
			break
		}
	}
	processes.clients[client] = found
	return found
}

func isWordByte(b byte) bool {
	return b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b == '_'
}

// makers are the processes that may have made an attempt: its own, or, when
// its client's name tells nothing, all.
func (processes *processLog) makers(a *evidence.Attempt) []string {
	if name := processes.ofClient(a.Client); name != "" {
		return []string{name}
	}
	return processes.names
}

// owners are the processes that may have made a claim: those that made its
// attempts, else every process that sends.
func (processes *processLog) owners(c claim) []string {
	var names []string
	for _, a := range c.attempts {
		if name := processes.ofClient(a.Client); name != "" {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		return names
	}
	return processes.senders
}

// death returns a time in [from, to] at which a process that may have made the
// attempt ended.
func (processes *processLog) death(a *evidence.Attempt, from, to int64) (name string, at int64) {
	for _, name := range processes.makers(a) {
		l := processes.lives[name]
		i := sort.Search(len(l.deaths), func(i int) bool { return l.deaths[i] >= from })
		if i < len(l.deaths) && l.deaths[i] <= to {
			return name, l.deaths[i]
		}
	}
	return "", 0
}

// crash is [processLog.death] without the clean exits.
func (processes *processLog) crash(a *evidence.Attempt, from, to int64) (name string, at int64) {
	for _, name := range processes.makers(a) {
		for _, at := range processes.lives[name].withoutCleanExits().deaths {
			if at >= from && at <= to {
				return name, at
			}
		}
	}
	return "", 0
}

// restartingBetween reports a restart in [from, to] that may delay emails.
func (processes *processLog) restartingBetween(from, to int64) bool {
	if !processes.awaitsBacklog {
		return false
	}
	for _, l := range processes.lives {
		if slices.ContainsFunc(l.restarts, func(s span) bool { return s.from <= to && s.to >= from }) {
			return true
		}
	}
	return false
}

// stops returns each death of a process, from the signal that caused it.
func (processes *processLog) stops(name string) (all []span) {
	signals := map[int]int64{} // the first, by process id
	for _, p := range processes.events {
		if p.Name != name {
			continue
		}
		if _, signalled := signals[p.PID]; !signalled && slices.Contains([]string{"terminated", "killed", "exited"}, p.Event) {
			signals[p.PID] = p.At
		}
		if p.Event == "killed" || p.Event == "exited" {
			all = append(all, span{from: signals[p.PID], to: p.At})
			delete(signals, p.PID)
		}
	}
	return all
}

// downtime returns when a process did no work: during a pause, and from a signal or its death until it
// logged that it was ready again. A start counts for at most maxStart.
func (processes *processLog) downtime(name string, maxStart time.Duration) spans {
	all := slices.Clone(processes.lives[name].pauses)
	var down *span // the latest stop, until the process is ready again
	for _, p := range processes.events {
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
			down = &span{from: p.At, to: processes.runEnd}
		case down == nil:
		case stops:
			down.to = processes.runEnd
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
func (processes *processLog) allDown(names []string, maxStart time.Duration) spans {
	if len(names) == 0 {
		return nil
	}
	down := processes.downtime(names[0], maxStart)
	for _, name := range names[1:] {
		down = down.intersect(processes.downtime(name, maxStart))
	}
	return down
}

// startTime is how long a process may need from its start until it handles events. Its line "ready" can come
// much later: that line waits for the backlog, so a slow bridge would excuse itself.
const startTime = 5 * time.Second

// ownerDown returns when work that one of these processes owns may have had no owner. Another one takes the work
// over after takeover at the latest, and a new owner needs recovery to begin.
func (processes *processLog) ownerDown(names []string, takeover, recovery time.Duration) []span {
	var all []span
	for _, name := range names {
		for _, s := range processes.downtime(name, startTime) {
			all = append(all, span{from: s.from, to: min(s.to, s.from+int64(takeover))})
		}
	}
	all = append(all, processes.allDown(names, startTime)...)
	for i := range all {
		all[i].to += int64(recovery)
	}
	return all
}

// allRan reports that no process was down, and none was added, in [from, to].
func (processes *processLog) allRan(from, to int64) bool {
	wasDown := func(name string) bool { return processes.downtime(name, startTime).within(from, to) > 0 }
	wasStarted := func(p evidence.Process) bool { return p.Event == "started" && p.At >= from && p.At <= to }
	return !slices.ContainsFunc(processes.names, wasDown) && !slices.ContainsFunc(processes.events, wasStarted)
}
