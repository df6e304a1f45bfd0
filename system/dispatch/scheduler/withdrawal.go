package scheduler

import (
	"slices"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/provider"
)

const (
	// unreachableAfter is how long an upstream's dials must keep failing before it counts as unreachable. At a limit of
	// connections, this gives the other lanes and processes the time to close a connection.
	unreachableAfter = 2 * time.Second
	// peerRedialsWithin is how long a working process may have no connection, because it has closed them for this
	// process.
	peerRedialsWithin = 10 * time.Second
)

var (
	// probeKeptFor is how long a withdrawn lane keeps an email that it has taken for a probe, and cannot start.
	probeKeptFor = failpoint.Value("scheduler.probe-kept-for", 5*time.Second)
	// peerDialVouchesFor is how long a new connection shows that a process with little traffic works. It is shorter
	// than the alert's delay of a minute, so a connection from before a general outage raises no alert.
	peerDialVouchesFor = failpoint.Value("scheduler.peer-dial-vouches-for", 50*time.Second)
)

// reach records an upstream's failures to connect or to log in, since its last success. The zero value means no
// failure.
type reach struct {
	failure         // the last failure
	since, failedAt time.Duration
	probedAt        time.Duration
	unreachable     bool // stays set until a success, even if the breaker forgets its failures
}

// withdrawal is the state of a lane that leaves its emails to other processes.
type withdrawal struct {
	withdrawn bool
	probe     *Entry // the only email that the lane keeps, until that email gets an assignment
	// probedAt begins a backoff. A probe whose row another process has claimed first does not set it.
	probedAt time.Duration
}

// Reachability says whether a lane can reach its providers.
type Reachability struct {
	CutOff bool // the lane can connect or log in to none of its providers
	// Fault is why this process cannot reach the first provider, while another process may. A stated limit is not a
	// fault.
	Fault error
	// FailedAt changes with each new failure.
	FailedAt time.Duration
	// FailingSince is when the first failure of Fault began.
	FailingSince time.Duration
	// PeerIsConnected: another process on the same account gets past the stage of Fault.
	PeerIsConnected bool
	// SentAt is when the lane's latest accepted attempt began, or 0 if no attempt was accepted.
	SentAt time.Duration
	// WantsEmail: the lane is withdrawn, and a probe is due for which a login is not enough.
	WantsEmail bool
}

// Reachability changes nothing, so it may be called outside a step.
func (l *Lane) Reachability() Reachability {
	r := Reachability{CutOff: l.isCutOff(), WantsEmail: l.wantsEmail(), SentAt: l.sentAt}
	u := l.upstreams[0]
	peerIsConnected := l.s.now < max(u.Provider.peersConnectedUntil, u.Provider.peersVouchedUntil)
	// A connection says nothing about a failure that comes only with a recipient.
	r.PeerIsConnected = peerIsConnected && u.reach.result.ConcernsEverybody()
	peerMayWork := l.withdrawn || r.PeerIsConnected
	mayBeOwnLimit := u.reach.result == provider.NoConnection && slices.ContainsFunc(u.Provider.upstreams, (*Upstream).hasConnection)
	if u.reach.unreachable && peerMayWork && !mayBeOwnLimit && !u.reach.result.IsLimit() {
		r.Fault = u.reach.cause
		r.FailedAt = u.reach.failedAt
		r.FailingSince = u.reach.since
	}
	return r
}

// CutOffLane returns a lane that can reach none of its providers, or nil. It may be called outside a step.
func (s *Scheduler) CutOffLane() *Lane {
	for _, l := range s.lanes {
		if l.isCutOff() {
			return l
		}
	}
	return nil
}

// SetWithdrawn withdraws or resumes a lane. While a withdrawn lane is cut off, it returns its entries: see [Lane.returnEntries].
func (l *Lane) SetWithdrawn(withdrawn bool) { l.withdrawn = withdrawn }

func (l *Lane) isCutOff() bool {
	return !slices.ContainsFunc(l.upstreams, func(u *Upstream) bool { return u.listed && !u.reach.unreachable })
}

// hasConnection ignores connections with an overdue reply, because they may have been cut off too.
func (u *Upstream) hasConnection() bool {
	overdue := len(u.attempts) - u.load.active
	return u.open > max(overdue, 0)
}

// noteFailedDial counts even a dial that the breaker takes for a limit of connections: a process without a connection
// cannot send, whatever the cause. While the breaker is tripped, one lane probes for all, so its dial counts for all.
func (u *Upstream) noteFailedDial(f failure) {
	for _, other := range u.health.upstreams {
		if other == u || u.health.breaker.tripped {
			other.countFailedDial(f)
		}
	}
}

func (u *Upstream) countFailedDial(f failure) {
	if u.hasConnection() || f.result == provider.Throttled || f.began < u.connectedAt {
		return
	}
	r := &u.reach
	if r.since == 0 {
		r.since = f.began
	}
	r.failure = f
	r.failedAt = u.s.now
	if u.s.now >= r.since+unreachableAfter {
		r.unreachable = true
	}
}

// watchReach marks the upstream as unreachable if the provider's breaker has tripped, because that breaker keeps the
// other lanes from dialling at all. A rejected sender counts like a rejected login, because Postfix turns an unknown
// client away only at RCPT.
func (u *Upstream) watchReach() {
	b := &u.health.breaker
	isOfClient := b.result.ConcernsEverybody() || b.result == provider.Rejected
	if b.tripped && isOfClient && b.failedAt >= b.since+unreachableAfter {
		u.reach = reach{failure: b.failure, since: b.since, failedAt: b.failedAt, unreachable: true}
	}
}

// noteReached clears the failures of all upstreams, after a success that closes their breaker.
func (h *health) noteReached() {
	for _, u := range h.upstreams {
		u.reach = reach{}
	}
}

// probeReach logs in at an unreachable provider, if neither an entry nor the provider's breaker causes a dial.
func (u *Upstream) probeReach() {
	l := u.Lane
	if !u.reach.unreachable || !u.needsProbes() || len(l.waiting) > 0 {
		return
	}
	if u.needsEmailProbe() || u.health.needsLoginProbe() || l.stopped || u.isFull() {
		return
	}
	wait := maxShortPause
	if len(u.dials) > 0 {
		wait = maxSilence
	}
	if u.s.reachedOrSetTimer(max(u.reach.failedAt, u.reach.probedAt) + wait) {
		u.reach.probedAt = u.s.now
		u.beginDial(forProbe)
	}
}

// needsProbes reports that an upstream is probed even while no entry waits for it.
func (u *Upstream) needsProbes() bool {
	return u == u.Lane.upstreams[0] || (u.listed && u.Lane.isCutOff())
}

func (u *Upstream) needsEmailProbe() bool {
	return !u.Lane.LoginProbes || (u.health.breaker.tripped && !u.health.needsLoginProbe())
}

// wantsEmail reports that a withdrawn lane should take one email as a probe. It uses the longest backoff, because each
// probe delays an email that another process could send.
func (l *Lane) wantsEmail() bool {
	if !l.withdrawn || l.entries > 0 {
		return false
	}
	return slices.ContainsFunc(l.upstreams, func(u *Upstream) bool {
		last := max(u.reach.failedAt, l.probedAt)
		return u.listed && u.needsEmailProbe() && l.s.now >= last+pause(provider.LoginRejected, last-u.reach.since)
	})
}

// returnEntries empties a withdrawn lane. A lane that has just reached a provider keeps its entries, because it will
// resume.
func (l *Lane) returnEntries() {
	if !l.withdrawn || l.stopped || !l.isCutOff() {
		return
	}
	for _, e := range slices.Clone(l.waiting) {
		if e == l.probe {
			if !l.s.reachedOrSetTimer(e.dueAt + probeKeptFor) {
				continue
			}
			l.probedAt = l.s.now
		}
		l.postponing++
		e.begin(Assignment{Return: true})
	}
}
