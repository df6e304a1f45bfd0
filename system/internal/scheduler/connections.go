package scheduler

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

const (
	// lateAfter is how much longer than the fastest one a dial may take. Postfix does not greet above its limit.
	lateAfter = time.Second
	// firstRedial is the wait after a refused connection. It doubles up to maxShortPause.
	firstRedial = 50 * time.Millisecond

	// A link grows if the server took minServerTime, and minServerShare of the whole attempt. Otherwise the CPU or the
	// database is the bottleneck, and further connections would leave more unknown outcomes after a kill.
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
	Link      *Link
	dialledAt time.Duration
	// number is how many connections the link had with this one, until it is confirmed.
	number int
	// keptUntil lets a connection last for as long as it took to open, so that two lanes cannot keep each other from
	// sending to a server that is slow to greet.
	keptUntil time.Duration

	probe, late, silent, ended bool
}

// pool is the connections of a link.
type pool struct {
	open            int
	idle, dials     []*Connection
	needsConnection bool // for an entry that lacks nothing else
	failsLogins     bool // its last dial failed, and not for a lack of capacity

	// While it is limited, it has up to limit+extra connections, and tries one more at redialAt.
	limited          bool
	limit, extra     int
	redial, redialAt time.Duration
	crowdedUntil     time.Duration // its last dial counts as refused for a lack of capacity

	yields  bool // to a more urgent lane or process
	yieldAt time.Duration
}

func (k *Link) isFull() bool { return k.open+len(k.dials) >= k.Lane.MaxSize+k.Lane.SlowSends }

// timelyDials counts the dials that are not late, of those that began until a time. Login probes count only if that is asked for.
func (k *Link) timelyDials(until time.Duration, probes bool) (n int) {
	for _, c := range k.dials {
		if !c.late && c.dialledAt <= until && (probes || !c.probe) {
			n++
		}
	}
	return n
}

func (p *Provider) open() (n int) {
	for _, k := range p.links {
		n += k.open
	}
	return n
}

// dial opens further connections, as far as the link's limit allows.
func (k *Link) dial(wanted int, probe bool) {
	for timely := k.timelyDials(Never, probe); timely < wanted && !k.isFull() && !k.Lane.stopped; timely++ {
		isAtLimit := k.limited && k.open+timely >= k.limit+k.extra
		triesOneMore := timely > 0 || k.open > k.limit+k.extra
		if (k.yields && k.open > 0) || (isAtLimit && (triesOneMore || !k.s.reachedOrSetTimer(k.redialAt))) {
			return
		}
		k.beginDial(probe && k.Lane.LoginProbes)
	}
}

func (k *Link) beginDial(probe bool) {
	c := &Connection{Link: k, dialledAt: k.s.now, probe: probe}
	k.dials = append(k.dials, c)
	k.s.setTimer(c.lateAt())
	k.s.do(Dial{c, probe})
}

func (c *Connection) lateAt() time.Duration {
	return c.dialledAt + c.Link.Provider.fastestDial + lateAfter
}

// watchDials lets a late dial go on, because the server may only be slow.
func (k *Link) watchDials() {
	if k.open+k.Provider.peers.Open > 0 {
		k.Provider.lastOpenAt = k.s.now
	}
	for _, c := range k.dials {
		if !c.late && k.s.reachedOrSetTimer(c.lateAt()) {
			c.late = true
			k.refuseConnection(k.open, true)
		}
		if c.silent || !k.s.reachedOrSetTimer(c.dialledAt+maxSilence) {
			continue
		}
		c.silent = true
		f := failure{result: NoConnection, cause: errNoGreeting, began: c.dialledAt, ofDial: true}
		k.noteFailedDial(f)
		if k.Provider.lastOpenAt < c.dialledAt {
			k.health.breaker.fail(k.s.now, f, "")
		}
	}
}

// Connected answers [Dial].
func (c *Connection) Connected() {
	k := c.Link
	took := k.s.now - c.dialledAt
	k.Provider.fastestDial = min(cmp.Or(k.Provider.fastestDial, took), max(took, 1))
	k.dials = remove(k.dials, c)
	k.open++
	k.crowdedUntil = 0
	k.failsLogins = false
	k.connectedAt = k.s.now
	if k.Lane.LoginProbes { // otherwise the dial has asked no server
		k.reach = reach{}
	}
	c.number = k.open
	c.keptUntil = k.s.now + min(took, maxSilence)
	if b := &k.health.breaker; b.result == NoConnection || (c.probe && b.result.concernsEverybody()) {
		b.run = run{}
		k.health.noteReached()
		b.provenAt = max(b.provenAt, c.dialledAt)
		for _, other := range k.health.links { // it was an outage, and no limit
			other.limited = false
			other.redial = 0
		}
	}
	c.becomeIdle()
}

// DialFailed answers [Dial].
func (c *Connection) DialFailed(result Result, cause error) {
	k := c.Link
	k.dials = remove(k.dials, c)
	f := failure{result: result, cause: cause, began: c.dialledAt, ofDial: true}
	k.noteFailedDial(f)
	mayBeLimit := result == NoConnection || result == Crowded
	k.failsLogins = !mayBeLimit && !result.isLimit()
	if !c.late {
		k.refuseConnection(k.open, mayBeLimit)
	}
	othersMayConnect := slices.ContainsFunc(k.Provider.links, func(other *Link) bool { return other.timelyDials(c.dialledAt, true) > 0 })
	if mayBeLimit && (k.Provider.lastOpenAt >= c.dialledAt || othersMayConnect) {
		return
	}
	k.health.breaker.fail(k.s.now, f, "")
	if !othersMayConnect && c.dialledAt > k.health.breaker.provenAt {
		k.health.refuseOne(cause)
	}
}

// Ended says that the session of a connection is over. It may come at any time.
func (c *Connection) Ended() {
	c.ended = true
	if slices.Contains(c.Link.idle, c) {
		c.becomeIdle()
	}
}

func (c *Connection) becomeIdle() {
	k := c.Link
	if !c.ended {
		k.idle = append(k.idle, c)
		return
	}
	c.close()
	if c.number > 0 && k.s.now < c.lateAt() { // the server may close each one at once
		k.refuseConnection(k.open, false)
	}
}

// refuseConnection limits a link to the connections that work. Dials that fail together count once.
func (k *Link) refuseConnection(working int, mayBeLimit bool) {
	if k.s.now >= k.redialAt {
		k.redial = min(max(2*k.redial, firstRedial), maxShortPause)
		k.redialAt = k.s.now + k.redial
	}
	k.limited = true
	k.limit = working
	k.extra = 0
	if mayBeLimit {
		k.crowdedUntil = k.redialAt + 2*lateAfter
	}
}

// confirm raises the limit once a connection above it has got as far as a recipient. Each rise allows two more, so that
// a limit that is gone holds no burst back.
func (c *Connection) confirm() {
	if k := c.Link; k.limited && min(c.number, k.open) > k.limit {
		k.limit++
		k.extra += 2
		k.redial = 0
		k.limited = k.limit+k.extra < k.Lane.MaxSize+k.Lane.SlowSends
	}
	c.number = 0
}

func (c *Connection) close() {
	c.Link.idle = remove(c.Link.idle, c)
	c.Link.open--
	c.Link.s.do(Close{c})
}

// closeIdle closes idle connections, the least used first, until the link has keep connections.
func (k *Link) closeIdle(keep int) {
	for len(k.idle) > 0 && k.open > keep {
		k.idle[0].close()
	}
}

// grow adds capacity after an accepted email, if that has waited and the link has been full.
func (k *Link) grow(a *attempt) {
	took := a.reply.ServerTime
	growth := 0.0
	if k.Lane.Campaigns {
		growth = campaignGrowth
	}
	isServerBound := took >= minServerTime && float64(took) >= minServerShare*float64(k.s.now-a.began)
	if isServerBound && k.fullAt >= a.began && a.began-a.entry.requestedAt >= took/2 {
		growth = max(growth, min(float64(took)/float64(growEvery), maxGrowth))
	}
	if k.hasTicketBacklog(a) {
		growth = max(growth, min(backlogGrowth, backlogSize-k.size))
	}
	k.size = min(k.size+growth, float64(k.Lane.MaxSize))
}

// hasTicketBacklog reports that an attempt's ticket has waited long, and that the next emails wait for capacity, not for tokens.
func (k *Link) hasTicketBacklog(a *attempt) bool {
	isOldTicket := a.entry.Rank == Ticket && a.began-a.entry.requestedAt >= backlogAfter
	lacksCapacity := k.next != nil && k.fullAt >= a.began
	lacksTokens := a.tokenWait > (k.s.now-a.began)/2
	return isOldTicket && lacksCapacity && !lacksTokens
}

// shrink keeps the capacity that was needed since the last tidy. A link without connections forgets its limit.
func (k *Link) shrink() {
	if needed := max(k.peak, k.Lane.MinSize); needed < int(k.size) || k.peak == 0 {
		k.size = float64(needed)
		k.closeIdle(needed + k.load.stuck)
	}
	k.peak = k.load.active
	if k.open+len(k.dials)+k.Lane.entries == 0 {
		k.pool = pool{}
		if !k.reach.unreachable {
			k.reach = reach{}
		}
	}
}
