package scheduler

import (
	"math"
	"slices"
	"time"

	"mailproof/system/provider"
)

const (
	// Never is the time of the next step if only an event can change anything.
	Never = time.Duration(math.MaxInt64)
	// tidyEvery is how often lanes shrink, breakers forget old failures, and MaxWait is checked.
	tidyEvery = 5 * time.Second
)

// Scheduler holds the waiting emails of the lanes that share a primary account. The zero value has no lane.
type Scheduler struct {
	lanes       []*Lane
	providers   []*Provider
	order       []string
	backupAfter time.Duration
	tidyAt      time.Duration

	// These belong to the present step.
	now, wakeAt time.Duration
	commands    []Command
}

// LaneConfig describes one lane.
type LaneConfig struct {
	Providers   []string // the primary first
	LoginProbes bool     // a dial can probe the login and the sender
	Campaigns   bool     // the lane sends campaigns, which have separate breakers and start slowly
	// The lane has capacity for MinSize to MaxSize attempts at each provider, and extra capacity for SlowSends slow
	// attempts.
	MinSize, MaxSize, SlowSends int
	// AheadShare, from 0 to 1, is the share of the busy connections for which an email may be claimed ahead.
	AheadShare float64

	Window     int           // with more entries than this, waiting or not, the lane is full and may postpone entries
	Keep       int           // how many waiting entries stay when the others are postponed
	RetryDelay time.Duration // the shortest retry delay
	MaxWait    time.Duration // when an entry is postponed, whatever it waits for
	MaxPause   time.Duration // the longest time between two probes of a breaker; 0: as in [pause]
}

// Lane holds the emails of one queue. In all types of this package, the field Owner is for the caller's own use.
type Lane struct {
	Owner any
	LaneConfig
	s          *Scheduler
	upstreams  []*Upstream // the listed upstreams first, in their order
	waiting    []*Entry
	entries    int           // waiting and claimed entries
	busySince  time.Duration // since when the lane has had entries
	sentAt     time.Duration // see [Reachability]
	postponing int
	stopped    bool
	reported   LaneChanged
	withdrawal
}

// Provider is one account at a mail or SMS provider. All lanes of the scheduler share it.
type Provider struct {
	Owner             any
	Name              string
	s                 *Scheduler
	upstreams         []*Upstream
	health, campaigns health

	peers       Peers
	trial       yieldTrial
	lastOpenAt  time.Duration // when any process last had a connection
	freedAt     time.Duration // when a process last gave up a connection
	fastestDial time.Duration

	peersConnectedUntil time.Duration // see peerRedialsWithin
	peersVouchedUntil   time.Duration // see peerDialVouchesFor

	reportedFailed bool
	reportedUsage  UsageChanged
}

// Upstream holds one lane's connections, attempts and pending permits at one provider.
type Upstream struct {
	Lane     *Lane
	Provider *Provider
	s        *Scheduler
	health   *health
	index    int  // in LaneConfig.Providers
	listed   bool // see [Scheduler.Order]

	attempts  []*attempt // the holders of connections
	extra     int        // the other attempts: see [attempt.isExtra]
	load      load
	size      float64
	peak      int           // the most attempts at a time since the last tidy
	fullAt    time.Duration // when the attempts last used all of size
	isGrowing bool          // the last accepted email has added capacity, and the next one may add more

	pendingPermits, pendingUrgent int           // permits that are requested and not yet granted
	pendingSince                  time.Duration // when pendingPermits was last 0
	probeEntries                  []*Entry
	next                          *Entry // the first ready entry
	pool

	reach        reach
	connectedAt  time.Duration // its last successful dial
	excusedUntil time.Duration // see [Upstream.stallBegan]
}

// Step applies an event, and returns what must be done now. Unless another event comes first, the caller must step
// again at wakeAt, with an empty event. now is positive, and never decreases.
func (s *Scheduler) Step(now time.Duration, event func()) (commands []Command, wakeAt time.Duration) {
	for _, l := range s.lanes {
		for _, u := range l.upstreams {
			u.pauseStallClock(now - s.now)
		}
	}
	s.now = now
	s.wakeAt = Never
	s.commands = nil
	event()
	for _, p := range s.providers {
		for _, u := range p.upstreams {
			u.probeEntries = nil
			u.watchAttempts()
			u.watchDials()
		}
		for _, u := range p.upstreams {
			u.watchReach()
		}
		p.watchTrial()
	}
	s.tidy()
	for _, l := range s.lanes {
		l.returnEntries()
	}
	for _, p := range s.providers {
		p.health.planProbes()
		p.campaigns.planProbes()
	}
	for _, l := range s.lanes {
		l.postponeOverflow()
		for _, u := range l.upstreams {
			u.serve()
			u.probeReach()
		}
		for _, u := range l.upstreams {
			u.abortAttempts() // it needs the entry that each other upstream serves next
		}
		l.report()
	}
	for _, p := range s.providers {
		p.shareConnections()
		p.report()
	}
	return s.commands, s.wakeAt
}

func (s *Scheduler) do(c Command) { s.commands = append(s.commands, c) }

// reachedOrSetTimer reports whether a time has come, and otherwise sets the timer for that time. A wait that uses this
// method cannot miss its wake-up.
func (s *Scheduler) reachedOrSetTimer(t time.Duration) bool {
	s.setTimer(t)
	return t <= s.now
}

// setTimer requests a step at t, unless t has passed.
func (s *Scheduler) setTimer(t time.Duration) {
	if t > s.now {
		s.wakeAt = min(s.wakeAt, t)
	}
}

// AddLane adds a lane without entries.
func (s *Scheduler) AddLane(cfg LaneConfig, owner any) *Lane {
	l := &Lane{Owner: owner, LaneConfig: cfg, s: s}
	for i, name := range cfg.Providers {
		p := s.Provider(name)
		u := &Upstream{Lane: l, Provider: p, s: s, health: &p.health, index: i, size: float64(cfg.MinSize)}
		if cfg.Campaigns {
			u.health = &p.campaigns
		}
		l.upstreams = append(l.upstreams, u)
		p.upstreams = append(p.upstreams, u)
		u.health.upstreams = append(u.health.upstreams, u)
	}
	s.lanes = append(s.lanes, l)
	l.sortUpstreams()
	return l
}

// Provider returns the provider with this name, and adds the provider if it is new.
func (s *Scheduler) Provider(name string) *Provider {
	for _, p := range s.providers {
		if p.Name == name {
			return p
		}
	}
	p := &Provider{Name: name, s: s}
	for _, h := range []*health{&p.health, &p.campaigns} {
		*h = health{s: s, domains: map[string]*breaker{}, recipients: map[string]history{}}
	}
	s.providers = append(s.providers, p)
	return p
}

// Stop keeps a lane from beginning further attempts and dials.
func (l *Lane) Stop() { l.stopped = true }

// serve requests what the upstream's ready entries lack: first a connection, and then a permit for each idle
// connection, or else for each place ahead.
func (u *Upstream) serve() {
	var ready int
	_, ahead := u.placesAhead()
	u.next, ready = u.ready(max(u.freeCapacity(), ahead))
	usable := min(ready, u.freeCapacity())
	u.needsConnection = usable > 0 && len(u.idle) == 0 && u.pendingPermits == 0
	if u.needsConnection {
		u.dial(usable, forEmail)
	}
	usable = min(usable, len(u.idle))
	if ahead > 0 && ready > 0 && u.mayGoAhead(u.next) {
		usable = min(ready, ahead)
	}
	urgent := usable > 0 && u.next.Rank == Urgent
	if u.pendingPermits == 0 {
		u.pendingSince = u.s.now
	}
	// In a lane with several ranks, an urgent entry must not wait for a permit that was requested for a ticket.
	for u.pendingPermits < usable || (urgent && u.pendingUrgent == 0) {
		u.pendingPermits++
		if urgent {
			u.pendingUrgent++
		}
		u.s.do(RequestPermit{Upstream: u, Urgent: urgent, Waited: u.s.now - u.next.offeredAt})
	}
}

func (s *Scheduler) tidy() {
	if s.now >= s.tidyAt {
		s.tidyAt = s.now + tidyEvery
		for _, l := range s.lanes {
			for _, u := range l.upstreams {
				u.health.age()
				u.shrink()
			}
		}
	}
	if slices.ContainsFunc(s.lanes, func(l *Lane) bool { return !l.stopped }) {
		s.setTimer(s.tidyAt)
	}
}

func (l *Lane) report() {
	b := &l.upstreams[0].health.breaker
	state := LaneChanged{Lane: l, Paused: l.isPaused(), Withdrawn: l.withdrawn, Rejected: b.result == provider.Rejected && b.independentFailures > 1}
	for _, u := range l.upstreams {
		state.Size = max(state.Size, int(u.size))
	}
	if state != l.reported {
		l.reported = state
		l.s.do(state)
	}
}

// isPaused reports that all providers have failed. Throttles only slow a lane down.
func (l *Lane) isPaused() bool {
	return !slices.ContainsFunc(l.upstreams, func(u *Upstream) bool {
		return u.listed && (!u.health.hasFailed() || u.health.breaker.result.IsLimit())
	})
}

func (p *Provider) report() {
	failed := p.health.hasFailed()
	switch {
	case failed && !p.reportedFailed:
		p.s.do(HealthChanged{p, p.health.breaker.cause})
	case !failed && p.reportedFailed:
		p.s.do(HealthChanged{p, nil})
	}
	p.reportedFailed = failed
	usage := UsageChanged{Provider: p, Open: p.open(), Need: p.need(nil)}
	usage.Limited = slices.ContainsFunc(p.upstreams, func(u *Upstream) bool { return u.limit.isPartial() })
	if usage != p.reportedUsage {
		p.reportedUsage = usage
		p.s.do(usage)
	}
}

func remove[T comparable](list []T, item T) []T {
	return slices.DeleteFunc(list, func(other T) bool { return other == item })
}
