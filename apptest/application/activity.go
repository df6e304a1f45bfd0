//go:build linux

package application

import (
	"slices"
	"sync"
	"sync/atomic"

	"mailproof/apptest/wire"
	"mailproof/harness/evidence"
)

// Activity is what a process did from the call of [ActivityMonitor.Start] on.
type Activity struct {
	Process string `json:"process"`
	From    int64  `json:"from"` // monotonic ns
	// Requests names the first different ones that it made at the services. Proxied is false if they are not seen.
	Requests []string `json:"requests,omitempty"`
	Proxied  bool     `json:"proxied,omitempty"`
	// Running is true if it runs now. Asleep is true if none of its threads and children has woken up.
	Running bool `json:"running,omitempty"`
	Asleep  bool `json:"asleep,omitempty"`
}

// Limits of the requests of an [Activity], and of the connections whose process is remembered.
const maxActivityRequests, maxActivityOwners = 4, 4096

// activityLog collects the activities of all processes.
type activityLog struct {
	supervisor *Supervisor
	from       int64
	wakeups    map[string]uint64 // at the beginning

	mu       sync.Mutex
	owners   map[wire.Conn]*Process
	requests map[string][]string
}

// ActivityMonitor shows what each process does while a missing email is awaited.
type ActivityMonitor struct {
	proxies    *Proxies
	supervisor *Supervisor

	log atomic.Pointer[activityLog] // nil before Start
}

// Start begins to note what each process does, and forgets what was noted before. That slows each new
// connection to a service a little, so it is meant for the time in which a missing email is awaited.
func (a *ActivityMonitor) Start() {
	log := &activityLog{
		supervisor: a.supervisor, from: evidence.Now(), wakeups: a.supervisor.wakeupsByProcess(),
		owners: map[wire.Conn]*Process{}, requests: map[string][]string{},
	}
	a.log.Store(log)
	if a.proxies != nil {
		a.proxies.activity.Store(log)
	}
}

// Activities has one for each process, and none before [ActivityMonitor.Start].
func (a *ActivityMonitor) Activities() (all []Activity) {
	log := a.log.Load()
	if log == nil {
		return nil
	}
	wakeups := a.supervisor.wakeupsByProcess()
	log.mu.Lock()
	defer log.mu.Unlock()
	for _, p := range a.supervisor.Processes() {
		life := p.current()
		all = append(all, Activity{
			Process: p.name, From: log.from, Requests: slices.Clone(log.requests[p.name]), Proxied: a.proxies != nil,
			Running: life != nil && life.Running(), Asleep: wakeups[p.name] != 0 && wakeups[p.name] == log.wakeups[p.name],
		})
	}
	return all
}

// note does nothing for a nil log.
func (l *activityLog) note(step wire.Step) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	p, known := l.owners[step.Conn]
	if !known {
		if len(l.owners) >= maxActivityOwners {
			clear(l.owners)
		}
		p, _ = l.supervisor.Owner(step.Conn.Client.String())
		l.owners[step.Conn] = p
	}
	if p == nil {
		return
	}
	if seen := l.requests[p.name]; len(seen) < maxActivityRequests && !slices.Contains(seen, step.Name) {
		l.requests[p.name] = append(seen, step.Name)
	}
}
