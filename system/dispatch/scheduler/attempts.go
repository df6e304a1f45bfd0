package scheduler

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"mailproof/system/provider"
)

const (
	// slowAfter is when an attempt counts as slow, and lets another attempt start. A server may need 10 minutes to
	// reply to the final dot (RFC 5321 4.5.3.2.6).
	slowAfter = time.Second
	// maxSilence is when a dial, or an attempt before or after its final dot, counts as timed out.
	maxSilence = 10 * time.Second
	// domainStallTimeout is how long a slow domain may have no success before its entries count as blocking the queue.
	domainStallTimeout = 5 * time.Second
)

var (
	ErrSilent   = errors.New("no reply within 10 s")
	errSwitched = errors.New("no reply until the other provider took over")
	errOverdue  = errors.New("no reply to the final dot in time")
)

// attempt is the state of an entry from its [Assignment] until the claim of its row has ended.
type attempt struct {
	entry      *Entry
	upstream   *Upstream   // nil: the entry is postponed
	connection *Connection // nil: nothing is sent

	began, claimedAt, dotAt time.Duration // 0: not yet
	permitWait              time.Duration // for how long the upstream had been waiting for permits when the attempt began
	reply                   *Reply

	isProbe          bool // the email probes a tripped breaker
	hasNoAlternative bool // when the attempt began, every other provider had just refused the email
	onExtraCapacity  bool // the attempt is slow, or expected to be, so it counts against SlowSends

	slow, overdue, aborted bool

	// isExtra: it uses no capacity, because it is a follower, or has passed its connection to one.
	isExtra, isRecalled bool
}

// load sums up the attempts of an upstream.
type load struct {
	active, onExtraCapacity int // attempts, except those with an overdue reply
	stuck                   int // attempts that are slow or overdue
	inDatabase              int // attempts that wait for their claim, or for their outcome to be stored
	startsProbe             bool
	slowSince               map[string]time.Duration // of each slow domain
}

// freeCapacity is how many more attempts the upstream may begin.
func (u *Upstream) freeCapacity() int {
	return int(u.size) + min(u.load.onExtraCapacity, u.Lane.SlowSends) - u.load.active
}

// isSlowDomainAtCap reports that an entry's domain is slow, and that the rest of the capacity is for other domains.
func (u *Upstream) isSlowDomainAtCap(e *Entry) bool {
	return u.load.active >= int(u.size)+u.Lane.SlowSends/2 && u.load.slowSince[e.Domain] > 0
}

// holdsForSlowDomain is isSlowDomainAtCap, unless the provider is slow for all domains and goes on accepting emails. That
// case is an ordinary backlog.
func (u *Upstream) holdsForSlowDomain(e *Entry) bool {
	if !u.isSlowDomainAtCap(e) {
		return false
	}
	slowSince := u.load.slowSince[e.Domain]
	oldest := u.health.quickAt - slowSince + slowAfter // the age of the domain's oldest attempt at the last quick success
	isQuickForOthers := u.health.quickAt > slowSince && u.health.latencies.isOutlier(e.Domain, oldest)
	return isQuickForOthers || u.s.reachedOrSetTimer(u.health.domainBreaker(e.Domain).succeededAt+domainStallTimeout)
}

// Granted reports that the permit of a [RequestPermit] has arrived. It assigns the permit and a connection to the
// first ready entry, and returns that entry. If it returns nil, the caller must give the permit back.
func (u *Upstream) Granted(urgent bool) *Entry {
	u.pendingPermits--
	if urgent {
		u.pendingUrgent--
	}
	e, _ := u.ready(1)
	if e == nil || u.Lane.stopped || (!u.takeIdleConnection(e) && !u.claimAhead(e)) {
		return nil
	}
	a := e.attempt
	a.permitWait = u.s.now - u.pendingSince
	a.isProbe = u.health.isTrippedFor(e)
	u.health.probedLast = a.isProbe
	a.hasNoAlternative = e.findUpstream(func(other *Upstream) bool { return other != u && !e.wasJustRefused(other) }) == nil
	return e
}

// takeIdleConnection begins an attempt on the most recently used connection, so that the other connections expire under
// light traffic. It reports whether there was a connection and capacity.
func (u *Upstream) takeIdleConnection(e *Entry) bool {
	if len(u.idle) == 0 || u.freeCapacity() <= 0 {
		return false
	}
	a := e.begin(Assignment{Upstream: u, Connection: u.idle[len(u.idle)-1], Detour: e.detourTo(u)})
	u.idle = remove(u.idle, a.connection)
	u.attempts = append(u.attempts, a)
	return true
}

func (e *Entry) begin(assignment Assignment) *attempt {
	e.lane.waiting = remove(e.lane.waiting, e)
	if e.lane.probe == e {
		e.lane.probe = nil
	}
	e.attempt = &attempt{entry: e, upstream: assignment.Upstream, connection: assignment.Connection, began: e.lane.s.now}
	assignment.Entry = e
	e.lane.s.do(assignment)
	return e.attempt
}

// Claimed reports that the row is claimed, and the email is about to be sent. If the row's facts forbid this attempt,
// Claimed returns the reason, and the caller must end the claim without sending.
func (e *Entry) Claimed(facts Facts) Reason {
	a := e.attempt
	u := a.upstream
	isOtherDomain := e.Domain != facts.Domain
	facts.BoundTo = cmp.Or(facts.BoundTo, e.BoundTo) // the worker may learn of the binding only when it tries to switch providers
	e.Facts = facts
	e.requestedAt = u.s.now - facts.Age
	isHeld := isOtherDomain && !a.isProbe && (u.health.isTrippedForDomain(e) || u.isSlowDomainAtCap(e))
	isWrongProbe := a.isProbe && e.isSparedProbes(u)
	if isHeld || isWrongProbe || !u.allows(e) {
		return u.reason(e)
	}
	a.claimedAt = u.s.now
	a.onExtraCapacity = u.load.slowSince[e.Domain] > 0
	for _, b := range u.health.trippedBreakers(e) {
		if a.isProbe {
			b.probedAt = u.s.now
		}
		if a.isProbe && b.result == provider.Lost { // no further email is risked until this probe has its result
			b.probedAt += maxSilence
		}
	}
	return ""
}

// Committed reports that the final dot is being sent, so the attempt can no longer be aborted.
func (e *Entry) Committed() { e.attempt.dotAt = e.lane.s.now }

func (a *attempt) awaitsProvider() bool { return a.claimedAt > 0 && a.reply == nil && !a.isRecalled }

func (u *Upstream) watchAttempts() {
	u.load = load{}
	for _, a := range u.attempts {
		if a.awaitsProvider() {
			u.watch(a)
		}
		u.watchFollower(a)
		u.load.add(a)
	}
	u.peak = max(u.peak, u.load.active)
	if u.load.active >= int(u.size) {
		u.fullAt = u.s.now
	}
}

func (u *Upstream) watch(a *attempt) {
	if !a.slow && u.s.reachedOrSetTimer(a.claimedAt+slowAfter) {
		a.slow = true
		a.onExtraCapacity = true
		a.connection.confirm()
		u.s.do(Slow{a.entry})
	}
	if a.dotAt > 0 && !a.overdue && u.s.reachedOrSetTimer(a.dotAt+maxSilence) {
		a.overdue = true
		u.health.fail(a.entry, failure{result: provider.Lost, cause: errOverdue, began: a.began, isIndependent: u.health.remember(a.entry, false)})
		u.s.do(Overdue{a.entry})
	}
}

func (l *load) add(a *attempt) {
	l.startsProbe = l.startsProbe || (a.isProbe && a.claimedAt == 0)
	if !a.awaitsProvider() {
		l.inDatabase++
	}
	if a.slow {
		l.stuck++
	}
	if a.overdue {
		return
	}
	l.active++
	if a.onExtraCapacity {
		l.onExtraCapacity++
	}
	domain := a.entry.Domain
	if a.slow && a.began >= a.upstream.health.domainBreaker(domain).provenAt {
		if l.slowSince == nil {
			l.slowSince = map[string]time.Duration{}
		}
		l.slowSince[domain] = cmp.Or(l.slowSince[domain], a.claimedAt+slowAfter)
	}
}

// abortAttempts aborts the slow attempts that have not sent their final dot, if another provider can take the email at
// once: no entry of the same or a more urgent rank waits there, and a connection seems to work.
func (u *Upstream) abortAttempts() {
	for _, a := range u.attempts {
		if !a.slow || !a.awaitsProvider() || a.dotAt > 0 || a.aborted {
			continue
		}
		other := a.entry.otherHealthyUpstream(u)
		hasFailed := slices.ContainsFunc(u.health.trippedBreakers(a.entry), func(b *breaker) bool { return b.trippedAt > a.began })
		cause := errSwitched
		if u.s.reachedOrSetTimer(a.claimedAt + maxSilence) {
			cause = ErrSilent
		}
		otherIsFree := other != nil && (other.next == nil || other.next.Rank > a.entry.Rank)
		mayLeave := otherIsFree && !a.hasNoAlternative && (hasFailed || cause == ErrSilent)
		if mayLeave && (other.open == other.load.stuck || other.health.needsLoginProbe()) {
			other.dial(1, forProbe)
		} else if mayLeave || !u.allows(a.entry) {
			a.aborted = true
			u.s.do(Abort{a.entry, cause})
		}
	}
}

// Recorded reports that the claim has ended, and that the entry waits in the lane again. The email's row is due after
// wait.
func (e *Entry) Recorded(wait time.Duration) {
	e.endAttempt()
	e.dueAt = e.lane.s.now + wait
	e.lane.enqueue(e)
}

// Gone removes an entry from its lane, whether the entry is waiting or in an attempt.
func (e *Entry) Gone() {
	if e.attempt == nil {
		e.lane.waiting = remove(e.lane.waiting, e)
	} else {
		e.endAttempt()
	}
	e.lane.entries--
}

// endAttempt frees the attempt's place, which is held until the outcome is stored or is queued for a batched write. That
// limits the unknown outcomes that a kill leaves.
func (e *Entry) endAttempt() {
	a := e.attempt
	e.attempt = nil
	if a.upstream == nil {
		e.lane.postponing--
	}
	if a.connection == nil {
		return
	}
	a.releaseNextProbe()
	if a.reply != nil && a.reply.Result == provider.Accepted {
		a.upstream.grow(a)
	}
	a.releaseConnection()
}
