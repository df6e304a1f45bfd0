package scheduler

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

const (
	// slowAfter is when an attempt frees its capacity for another. A server may need 10 minutes to answer the final dot
	// (RFC 5321 4.5.3.2.6).
	slowAfter = time.Second
	// maxSilence is when a dial, or an attempt before or after its final dot, counts as unanswered.
	maxSilence = 10 * time.Second
	// domainStallTimeout is how long a slow domain may have no success before its entries count as in the way of others.
	domainStallTimeout = 5 * time.Second
)

var (
	ErrSilent   = errors.New("no reply within 10 s")
	errSwitched = errors.New("no reply until the other provider took over")
	errOverdue  = errors.New("no reply to the final dot in time")
)

// attempt is an entry from its [Turn] until its claim has ended.
type attempt struct {
	entry      *Entry
	link       *Link       // nil: it is postponed
	connection *Connection // nil: nothing is sent

	began, claimedAt, dotAt time.Duration // 0: not yet
	tokenWait               time.Duration // for how long its link had been asking for tokens when it began
	reply                   *Reply

	isProbe bool // of a tripped breaker
	patient bool // when it began, every other provider had just refused it
	aside   bool // it is slow, or expected to be, and frees its capacity for another

	slow, overdue, aborted bool
}

// load sums up the attempts of a link.
type load struct {
	active, aside int // without those whose reply is overdue
	stuck         int // slow or overdue
	inDatabase    int // they wait for their claim, or for their outcome to be stored
	startsProbe   bool
	slowSince     map[string]time.Duration // of each slow domain
}

// freeCapacity is how many more attempts the link may begin.
func (k *Link) freeCapacity() int {
	return int(k.size) + min(k.load.aside, k.Lane.SlowSends) - k.load.active
}

// hasItsShare reports that an entry's domain is slow, and that the rest of the capacity is for other domains.
func (k *Link) hasItsShare(e *Entry) bool {
	return k.load.active >= int(k.size)+k.Lane.SlowSends/2 && k.load.slowSince[e.Domain] > 0
}

// holdsForSlowDomain is hasItsShare, unless the provider is slow for all and goes on accepting: that is a plain backlog.
func (k *Link) holdsForSlowDomain(e *Entry) bool {
	if !k.hasItsShare(e) {
		return false
	}
	slowSince := k.load.slowSince[e.Domain]
	oldest := k.health.quickAt - slowSince + slowAfter // how long its oldest attempt had lasted at the last quick success
	isQuickForOthers := k.health.quickAt > slowSince && k.health.latencies.isOutlier(e.Domain, oldest)
	return isQuickForOthers || k.s.reachedOrSetTimer(k.health.domainBreaker(e.Domain).answeredAt+domainStallTimeout)
}

// Granted answers [AskToken]. It returns the entry whose [Turn] uses the token, or nil if the token must be given back.
func (k *Link) Granted(urgent bool) *Entry {
	k.asked--
	if urgent {
		k.askedUrgent--
	}
	e, _ := k.ready(1)
	if e == nil || len(k.idle) == 0 || k.freeCapacity() <= 0 || k.Lane.stopped {
		return nil
	}
	// The connection that was used last, so that light traffic lets the others expire.
	a := e.begin(Turn{Link: k, Connection: k.idle[len(k.idle)-1], Detour: e.detourTo(k)})
	k.idle = remove(k.idle, a.connection)
	k.attempts = append(k.attempts, a)
	a.tokenWait = k.s.now - k.askingSince
	a.isProbe = k.health.isTrippedFor(e)
	a.patient = e.findLink(func(other *Link) bool { return other != k && !e.wasJustRefused(other) }) == nil
	return e
}

func (e *Entry) begin(turn Turn) *attempt {
	e.lane.waiting = remove(e.lane.waiting, e)
	if e.lane.probe == e {
		e.lane.probe = nil
	}
	e.attempt = &attempt{entry: e, link: turn.Link, connection: turn.Connection, began: e.lane.s.now}
	turn.Entry = e
	e.lane.s.do(turn)
	return e.attempt
}

// Claimed says that the email is about to be sent. If these facts forbid that, it returns why: then the claim must end.
func (e *Entry) Claimed(facts Facts) Reason {
	a := e.attempt
	k := a.link
	isOtherDomain := e.Domain != facts.Domain
	facts.BoundTo = cmp.Or(facts.BoundTo, e.BoundTo) // only the attempt to change its provider may show that
	e.Facts = facts
	e.requestedAt = k.s.now - facts.Age
	isHeld := isOtherDomain && !a.isProbe && (k.health.isTrippedForDomain(e) || k.hasItsShare(e))
	isWrongProbe := a.isProbe && e.isSparedProbes(k)
	if isHeld || isWrongProbe || !k.permits(e) {
		return k.reason(e)
	}
	a.claimedAt = k.s.now
	a.aside = k.load.slowSince[e.Domain] > 0
	for _, b := range k.health.trippedBreakers(e) {
		if a.isProbe {
			b.probedAt = k.s.now
		}
		if a.isProbe && b.result == Lost { // no further email is risked until this one has its result
			b.probedAt += maxSilence
		}
	}
	return ""
}

// Committed says that the final dot is sent.
func (e *Entry) Committed() { e.attempt.dotAt = e.lane.s.now }

func (a *attempt) awaitsProvider() bool { return a.claimedAt > 0 && a.reply == nil }

func (k *Link) watchAttempts() {
	k.load = load{}
	for _, a := range k.attempts {
		if a.awaitsProvider() {
			k.watch(a)
		}
		k.load.add(a)
	}
	k.peak = max(k.peak, k.load.active)
	if k.load.active >= int(k.size) {
		k.fullAt = k.s.now
	}
}

func (k *Link) watch(a *attempt) {
	if !a.slow && k.s.reachedOrSetTimer(a.claimedAt+slowAfter) {
		a.slow = true
		a.aside = true
		a.connection.confirm()
		k.s.do(Slow{a.entry})
	}
	if a.dotAt > 0 && !a.overdue && k.s.reachedOrSetTimer(a.dotAt+maxSilence) {
		a.overdue = true
		k.health.fail(a.entry, failure{result: Lost, cause: errOverdue, began: a.began, isNews: k.health.remember(a.entry, false)})
		k.s.do(Overdue{a.entry})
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
	if a.aside {
		l.aside++
	}
	domain := a.entry.Domain
	if a.slow && a.began >= a.link.health.domainBreaker(domain).provenAt {
		if l.slowSince == nil {
			l.slowSince = map[string]time.Duration{}
		}
		l.slowSince[domain] = cmp.Or(l.slowSince[domain], a.claimedAt+slowAfter)
	}
}

// abortAttempts ends those that wait before their final dot, if another provider has no line, and a connection that seems to work.
func (k *Link) abortAttempts() {
	for _, a := range k.attempts {
		if !a.slow || !a.awaitsProvider() || a.dotAt > 0 || a.aborted {
			continue
		}
		other := a.entry.otherHealthyLink(k)
		hasFailed := slices.ContainsFunc(k.health.trippedBreakers(a.entry), func(b *breaker) bool { return b.trippedAt > a.began })
		cause := errSwitched
		if k.s.reachedOrSetTimer(a.claimedAt + maxSilence) {
			cause = ErrSilent
		}
		otherIsFree := other != nil && (other.next == nil || other.next.Rank > a.entry.Rank)
		mayLeave := otherIsFree && !a.patient && (hasFailed || cause == ErrSilent)
		if mayLeave && (other.open == other.load.stuck || other.health.needsLoginProbe()) {
			other.dial(1, true)
		} else if mayLeave || !k.permits(a.entry) {
			a.aborted = true
			k.s.do(Abort{a.entry, cause})
		}
	}
}

// Recorded says that the claim has ended, and that the entry waits again. Its row is due after wait.
func (e *Entry) Recorded(wait time.Duration) {
	e.endAttempt()
	e.dueAt = e.lane.s.now + wait
	e.lane.enqueue(e)
}

// Gone removes an entry, whatever it is doing.
func (e *Entry) Gone() {
	if e.attempt == nil {
		e.lane.waiting = remove(e.lane.waiting, e)
	} else {
		e.endAttempt()
	}
	e.lane.entries--
}

// endAttempt frees the capacity and the connection. They are held until the outcome is stored, so that a kill leaves no
// more unknown outcomes than the lane has capacity.
func (e *Entry) endAttempt() {
	a := e.attempt
	e.attempt = nil
	if a.link == nil {
		e.lane.postponing--
	}
	if a.connection == nil {
		return
	}
	a.releaseNextProbe()
	if a.reply != nil && a.reply.Result == Accepted {
		a.link.grow(a)
	}
	a.link.attempts = remove(a.link.attempts, a)
	a.connection.becomeIdle()
}
