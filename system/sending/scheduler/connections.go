package scheduler

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

const (
	// lateAfter is how much longer than the fastest dial a dial may take before it counts as late. Above its limit of
	// connections, Postfix sends no greeting.
	lateAfter = time.Second
	// firstRedial is the wait after a refused connection. It doubles up to maxShortPause.
	firstRedial = 50 * time.Millisecond

	// An upstream's capacity grows only if the server took at least minServerTime, and minServerShare of the whole
	// attempt. Otherwise the CPU or the database is the bottleneck, and further connections would leave more unknown
	// outcomes after a kill.
	minServerTime, minServerShare = 10 * time.Millisecond, 2.0 / 3
	// An accepted email then adds capacity for one attempt for each growEvery that the server took, and maxGrowth at most.
	growEvery, maxGrowth = 60 * time.Millisecond, 3
	// campaignGrowth is added in any case. A campaign starts small, because all its requests in progress are refused
	// when it meets a rate limit.
	campaignGrowth = 0.25
	// A ticket that has waited for backlogAfter adds backlogGrowth however fast the server is, up to backlogSize: more
	// attempts at a time share more statements and acks.
	backlogAfter  = 500 * time.Millisecond
	backlogGrowth = 0.5
	backlogSize   = 32
)

var errNoGreeting = errors.New("no greeting or login within 10 s")

// Connection exists from its [Dial] until its [Close] or [Connection.DialFailed].
type Connection struct {
	Owner     any
	Upstream  *Upstream
	dialledAt time.Duration
	openedAt  time.Duration
	// number is how many connections the upstream had when this connection opened, itself included. It is 0 once
	// [Connection.confirm] has run.
	number int

	probe, late, silent, ended bool
}

// pool is the connections of an upstream.
type pool struct {
	open            int
	idle, dials     []*Connection
	needsConnection bool // a ready entry lacks only a connection
	failsLogins     bool // the last dial failed, and not because of a limit

	// While the pool is limited, it has up to limit+extra connections, and dials one further connection at redialAt.
	limited          bool
	limit, extra     int
	redial, redialAt time.Duration
	crowdedUntil     time.Duration // until then, the last dial counts as refused by a limit of connections

	yields  bool // the pool gives up connections for a more urgent lane or process
	yieldAt time.Duration
}

func (u *Upstream) isFull() bool { return u.open+len(u.dials) >= u.Lane.MaxSize+u.Lane.SlowSends }

// timelyDials counts the dials that began no later than until, and are not late. Login probes count only if probes is
// set.
func (u *Upstream) timelyDials(until time.Duration, probes bool) (n int) {
	for _, c := range u.dials {
		if !c.late && c.dialledAt <= until && (probes || !c.probe) {
			n++
		}
	}
	return n
}

func (p *Provider) open() (n int) {
	for _, u := range p.upstreams {
		n += u.open
	}
	return n
}

// dial opens further connections, as far as the upstream's limit allows.
func (u *Upstream) dial(wanted int, probe bool) {
	for timely := u.timelyDials(Never, probe); timely < wanted && !u.isFull() && !u.Lane.stopped; timely++ {
		isAtLimit := u.limited && u.open+timely >= u.limit+u.extra
		triesOneMore := timely > 0 || u.open > u.limit+u.extra
		if (u.yields && u.open > 0) || (isAtLimit && (triesOneMore || !u.s.reachedOrSetTimer(u.redialAt))) {
			return
		}
		u.beginDial(probe && u.Lane.LoginProbes)
	}
}

func (u *Upstream) beginDial(probe bool) {
	c := &Connection{Upstream: u, dialledAt: u.s.now, probe: probe}
	u.dials = append(u.dials, c)
	u.s.setTimer(c.lateAt())
	u.s.do(Dial{c, probe})
}

func (c *Connection) lateAt() time.Duration {
	return c.dialledAt + c.Upstream.Provider.fastestDial + lateAfter
}

// watchDials marks dials as late or timed out. Such a dial goes on, because the server may only be slow.
func (u *Upstream) watchDials() {
	if u.open+u.Provider.peers.Open > 0 {
		u.Provider.lastOpenAt = u.s.now
	}
	for _, c := range u.dials {
		if !c.late && u.s.reachedOrSetTimer(c.lateAt()) {
			c.late = true
			u.limitConnections(u.open, true)
			c.endPauseAtLimit()
		}
		if c.silent || !u.s.reachedOrSetTimer(c.dialledAt+maxSilence) {
			continue
		}
		c.silent = true
		f := failure{result: NoConnection, cause: errNoGreeting, began: c.dialledAt, ofDial: true}
		u.noteFailedDial(f)
		if u.Provider.lastOpenAt < c.dialledAt {
			u.health.breaker.fail(u.s.now, f, "")
		}
	}
}

// Connected reports that a [Dial] has succeeded.
func (c *Connection) Connected() {
	u := c.Upstream
	took := u.s.now - c.dialledAt
	u.Provider.fastestDial = min(cmp.Or(u.Provider.fastestDial, took), max(took, 1))
	u.dials = remove(u.dials, c)
	u.open++
	u.crowdedUntil = 0
	u.failsLogins = false
	u.connectedAt = u.s.now
	if u.Lane.LoginProbes { // otherwise the dial has contacted no server
		u.reach = reach{}
	}
	c.number = u.open
	c.openedAt = u.s.now
	if b := &u.health.breaker; b.result == NoConnection || (c.probe && b.result.concernsEverybody()) {
		b.run = run{}
		u.health.noteReached()
		b.provenAt = max(b.provenAt, c.dialledAt)
		for _, other := range u.health.upstreams { // the dials failed because of an outage, not a limit
			other.limited = false
			other.redial = 0
		}
	}
	c.becomeIdle()
}

// DialFailed reports that a [Dial] has failed.
func (c *Connection) DialFailed(result Result, cause error) {
	u := c.Upstream
	u.dials = remove(u.dials, c)
	f := failure{result: result, cause: cause, began: c.dialledAt, ofDial: true}
	u.noteFailedDial(f)
	mayBeLimit := result == NoConnection || result == Crowded
	u.failsLogins = !mayBeLimit && !result.isLimit()
	if !c.late {
		u.limitConnections(u.open, mayBeLimit)
	}
	othersMayConnect := slices.ContainsFunc(u.Provider.upstreams, func(other *Upstream) bool { return other.timelyDials(c.dialledAt, true) > 0 })
	if mayBeLimit && (u.Provider.lastOpenAt >= c.dialledAt || othersMayConnect) {
		c.endPauseAtLimit()
		return
	}
	u.health.breaker.fail(u.s.now, f, "")
	if !othersMayConnect && c.dialledAt > u.health.breaker.provenAt {
		u.health.refuseOne(cause)
	}
}

// Ended reports that the session of a connection is over. It may be called at any time.
func (c *Connection) Ended() {
	c.ended = true
	if slices.Contains(c.Upstream.idle, c) {
		c.becomeIdle()
	}
}

func (c *Connection) becomeIdle() {
	u := c.Upstream
	if !c.ended {
		u.idle = append(u.idle, c)
		return
	}
	c.close()
	if c.number > 0 && u.s.now < c.lateAt() { // the server may close each new connection at once
		u.limitConnections(u.open, false)
	}
}

// limitConnections limits an upstream to the connections that work. Dials that fail together double the backoff only
// once.
func (u *Upstream) limitConnections(working int, mayBeLimit bool) {
	if u.s.now >= u.redialAt {
		u.redial = min(max(2*u.redial, firstRedial), maxShortPause)
		u.redialAt = u.s.now + u.redial
	}
	u.limited = true
	u.limit = working
	u.extra = 0
	if mayBeLimit {
		u.crowdedUntil = u.redialAt + 2*lateAfter
	}
}

// confirm raises the limit by one, once a connection above the limit has proved to work. Each rise also allows two
// further connections above the limit, so that a limit which the provider has lifted holds no burst back.
func (c *Connection) confirm() {
	if u := c.Upstream; u.limited && min(c.number, u.open) > u.limit {
		u.limit++
		u.extra += 2
		u.redial = 0
		u.limited = u.limit+u.extra < u.Lane.MaxSize+u.Lane.SlowSends
	}
	c.number = 0
}

func (c *Connection) close() {
	c.Upstream.idle = remove(c.Upstream.idle, c)
	c.Upstream.open--
	c.Upstream.s.do(Close{c})
}

// closeIdle closes idle connections, the least recently used first, until the upstream has keep connections.
func (u *Upstream) closeIdle(keep int) {
	for len(u.idle) > 0 && u.open > keep {
		u.idle[0].close()
	}
}

// grow adds capacity after an accepted email, if that email had to wait and the upstream has been full.
func (u *Upstream) grow(a *attempt) {
	took := a.reply.ServerTime
	growth := 0.0
	if u.Lane.Campaigns {
		growth = campaignGrowth
	}
	isServerBound := took >= minServerTime && float64(took) >= minServerShare*float64(u.s.now-a.began)
	if isServerBound && u.fullAt >= a.began && a.began-a.entry.requestedAt >= took/2 {
		growth = max(growth, min(float64(took)/float64(growEvery), maxGrowth))
	}
	if u.hasTicketBacklog(a) {
		growth = max(growth, min(backlogGrowth, backlogSize-u.size))
	}
	u.size = min(u.size+growth, float64(u.Lane.MaxSize))
}

// hasTicketBacklog reports that an attempt's ticket has waited long, and that the next emails wait for capacity, not
// for permits.
func (u *Upstream) hasTicketBacklog(a *attempt) bool {
	isOldTicket := a.entry.Rank == Ticket && a.began-a.entry.requestedAt >= backlogAfter
	lacksCapacity := u.next != nil && u.fullAt >= a.began
	lacksPermits := a.permitWait > (u.s.now-a.began)/2
	return isOldTicket && lacksCapacity && !lacksPermits
}

// shrink lowers the capacity to what was needed since the last tidy. An upstream without connections forgets its limit.
func (u *Upstream) shrink() {
	if needed := max(u.peak, u.Lane.MinSize); needed < int(u.size) || u.peak == 0 {
		u.size = float64(needed)
		u.closeIdle(needed + u.load.stuck)
	}
	u.peak = u.load.active
	if u.open+len(u.dials)+u.Lane.entries == 0 {
		u.pool = pool{}
		if !u.reach.unreachable {
			u.reach = reach{}
		}
	}
}
