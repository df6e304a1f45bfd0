package scheduler

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"mailproof/system/provider"
)

// An upstream, which is one lane at one provider, dials while its entries (the waiting emails) lack connections. A dial
// ends with [Connection.Connected] or [Connection.DialFailed]. An open connection is idle or has a holder, until it
// is closed.
//
// A dial that fails or is late has two possible causes. The server may limit its connections, and then the upstream
// keeps to those that it has ([connectionLimit]). Or the provider is down, which counts against its circuit breaker
// ([health]). Only the connections of other lanes and processes tell the two apart.

// lateAfter is how much longer than the fastest dial a dial may take before it counts as late. Above its limit of
// connections, Postfix sends no greeting.
const lateAfter = time.Second

var errNoGreeting = errors.New("no greeting or login within 10 s")

// Connection exists from its [Dial] until its [Close] or [Connection.DialFailed].
type Connection struct {
	Owner    any // for the caller's own use
	Upstream *Upstream

	purpose dialPurpose
	dial    dialState
	session sessionState

	dialledAt, openedAt time.Duration
	// number is how many connections the upstream had when this connection opened, itself included.
	number int

	follower *attempt // nil: no email is claimed ahead for it
	isQuick  bool     // its last email was accepted within quickWithin
}

// dialPurpose says why a connection is opened.
type dialPurpose int

const (
	forEmail dialPurpose = iota
	forProbe             // to test whether the provider works: the server must accept the login and the sender too
)

// dialState says which deadlines a dial has missed. The dial goes on in each state, because the server may only be
// slow, and an open connection keeps the last state of its dial.
type dialState int

const (
	dialTimely dialState = iota
	dialLate             // it has taken lateAfter longer than the provider's fastest dial
	// dialSilent has had no greeting for maxSilence. It is not late yet, because the fastest dial took about as long.
	dialSilent
	dialLateAndSilent
)

func (s dialState) isLate() bool   { return s == dialLate || s == dialLateAndSilent }
func (s dialState) isSilent() bool { return s == dialSilent || s == dialLateAndSilent }

func (s *dialState) becomeLate() {
	if s.isSilent() {
		*s = dialLateAndSilent
	} else {
		*s = dialLate
	}
}

func (s *dialState) becomeSilent() {
	if s.isLate() {
		*s = dialLateAndSilent
	} else {
		*s = dialSilent
	}
}

// sessionState says whether a reply to an email has proved that a connection works, and whether the connection may
// carry another email. The reply and the end can be reported in either order.
type sessionState int

const (
	sessionUnproven sessionState = iota
	sessionProven
	sessionEndedUnproven
	sessionEndedProven
)

func (s sessionState) isProven() bool { return s == sessionProven || s == sessionEndedProven }
func (s sessionState) hasEnded() bool { return s == sessionEndedUnproven || s == sessionEndedProven }

func (s *sessionState) prove() {
	if s.hasEnded() {
		*s = sessionEndedProven
	} else {
		*s = sessionProven
	}
}

func (s *sessionState) end() {
	if s.isProven() {
		*s = sessionEndedProven
	} else {
		*s = sessionEndedUnproven
	}
}

// pool is the connections of an upstream.
type pool struct {
	open  int           // idle or in use
	idle  []*Connection // the least recently used first
	dials []*Connection // in progress
	limit connectionLimit
	share share // whether it gives up connections for a more urgent lane or process

	needsConnection bool // a ready entry lacks only a connection
	failsLogins     bool // the last dial failed, and not because of a limit
}

func (u *Upstream) isFull() bool { return u.open+len(u.dials) >= u.maxConnections() }

func (u *Upstream) maxConnections() int { return u.Lane.MaxSize + u.Lane.SlowSends }

func (u *Upstream) hasLateDial() bool {
	return slices.ContainsFunc(u.dials, func(c *Connection) bool { return c.dial.isLate() })
}

// expectedConnections counts the dials that are not late, and serve a purpose. Any dial serves as a probe, but emails
// do not count on a probe.
func (u *Upstream) expectedConnections(purpose dialPurpose) (n int) {
	for _, c := range u.dials {
		servesPurpose := purpose == forProbe || c.purpose == forEmail
		if servesPurpose && !c.dial.isLate() {
			n++
		}
	}
	return n
}

// open counts this process's connections to the provider.
func (p *Provider) open() (n int) {
	for _, u := range p.upstreams {
		n += u.open
	}
	return n
}

// hasTimelyDial reports a dial of any lane that began no later than until, and is not late.
func (p *Provider) hasTimelyDial(until time.Duration) bool {
	isTimely := func(c *Connection) bool { return !c.dial.isLate() && c.dialledAt <= until }
	return slices.ContainsFunc(p.upstreams, func(u *Upstream) bool { return slices.ContainsFunc(u.dials, isTimely) })
}

// noteDialTime keeps the time of the fastest dial that has succeeded.
func (p *Provider) noteDialTime(took time.Duration) {
	p.fastestDial = min(cmp.Or(p.fastestDial, took), max(took, 1))
}

// noteOpenConnections records the time, if the upstream or another process has a connection.
func (p *Provider) noteOpenConnections(u *Upstream) {
	if u.open+p.peers.Open > 0 {
		p.lastOpenAt = p.s.now
	}
}

// dial begins dials until the wanted number is expected to succeed, as far as the upstream's limit allows.
func (u *Upstream) dial(wanted int, purpose dialPurpose) {
	isYielding := u.share.state == yielding && u.open > 0
	if isYielding || u.Lane.stopped {
		return
	}
	expected := u.expectedConnections(purpose)
	if !u.Lane.LoginProbes { // its dials contact no server, so they test nothing
		purpose = forEmail
	}
	for ; expected < wanted && !u.isFull(); expected++ {
		ruling := u.limit.ruleOnDial(u.open, expected)
		if ruling == doNotDial {
			return
		}
		if ruling == dialAfterBackoff && !u.s.reachedOrSetTimer(u.limit.redialAt) {
			return
		}
		u.beginDial(purpose)
	}
}

func (u *Upstream) beginDial(purpose dialPurpose) {
	c := &Connection{Upstream: u, purpose: purpose, dialledAt: u.s.now}
	u.dials = append(u.dials, c)
	u.s.setTimer(c.lateAt())
	u.s.do(Dial{Connection: c, Probe: purpose == forProbe})
}

func (c *Connection) lateAt() time.Duration {
	return c.dialledAt + c.Upstream.Provider.fastestDial + lateAfter
}

// watchDials handles each deadline that a dial has missed, and sets the timer for the others.
func (u *Upstream) watchDials() {
	u.Provider.noteOpenConnections(u)
	for _, c := range u.dials {
		if !c.dial.isLate() && u.s.reachedOrSetTimer(c.lateAt()) {
			u.handleLateDial(c)
		}
		if !c.dial.isSilent() && u.s.reachedOrSetTimer(c.dialledAt+maxSilence) {
			u.handleSilentDial(c)
		}
	}
}

// handleLateDial assumes a limit of connections. If the dial is a probe, that limit may also explain a tripped breaker.
func (u *Upstream) handleLateDial(c *Connection) {
	c.dial.becomeLate()
	u.limit.impose(u.s.now, u.open, maybeCrowded)
	c.endPauseAtLimit()
}

// handleSilentDial assumes an outage, unless a process has had a connection since the dial began.
func (u *Upstream) handleSilentDial(c *Connection) {
	c.dial.becomeSilent()
	f := failure{result: provider.NoConnection, cause: errNoGreeting, began: c.dialledAt, ofDial: true}
	u.noteFailedDial(f)
	if u.Provider.lastOpenAt < c.dialledAt {
		u.health.failDial(f)
	}
}

// Connected reports that a [Dial] has succeeded.
func (c *Connection) Connected() {
	u := c.Upstream
	u.Provider.noteDialTime(u.s.now - c.dialledAt)
	u.noteConnected(c)
	c.number = u.open
	c.openedAt = u.s.now
	if u.health.isOutageEndedBy(c) {
		u.health.endOutage(c)
	}
	c.becomeIdle()
}

// noteConnected counts a dial as open, and forgets the upstream's earlier failures to connect.
func (u *Upstream) noteConnected(c *Connection) {
	u.dials = remove(u.dials, c)
	u.open++
	u.connectedAt = u.s.now
	u.failsLogins = false
	u.limit.endCrowding()
	if u.Lane.LoginProbes { // otherwise the dial has contacted no server
		u.reach = reach{}
	}
}

// DialFailed reports that a [Dial] has failed.
func (c *Connection) DialFailed(result provider.Result, cause error) {
	c.Upstream.handleFailedDial(c, failure{result: result, cause: cause, began: c.dialledAt, ofDial: true})
}

// handleFailedDial limits the upstream. The failure also counts against the breaker, unless a limit of connections
// explains it.
func (u *Upstream) handleFailedDial(c *Connection, f failure) {
	u.dials = remove(u.dials, c)
	u.noteFailedDial(f)
	cause := notCrowded
	if f.result == provider.NoConnection || f.result == provider.Crowded {
		cause = maybeCrowded
	}
	u.failsLogins = cause == notCrowded && !f.result.IsLimit()
	if !c.dial.isLate() { // a late dial has imposed the limit already
		u.limit.impose(u.s.now, u.open, cause)
	}
	othersWereConnected := u.Provider.lastOpenAt >= c.dialledAt
	othersMayConnect := u.Provider.hasTimelyDial(c.dialledAt)
	if cause == maybeCrowded && (othersWereConnected || othersMayConnect) {
		c.endPauseAtLimit()
		return
	}
	u.health.failDial(f)
	if !othersMayConnect && !u.health.breaker.hasSucceededSince(c.dialledAt) {
		u.health.refuseOne(f.cause)
	}
}

// Ended reports that the session of a connection is over. It may be called at any time.
func (c *Connection) Ended() {
	c.session.end()
	if slices.Contains(c.Upstream.idle, c) {
		c.becomeIdle()
	}
}

// becomeIdle offers the connection to the next email, or closes it if its session has ended.
func (c *Connection) becomeIdle() {
	u := c.Upstream
	if !c.session.hasEnded() {
		u.idle = append(u.idle, c)
		return
	}
	c.close()
	if !c.session.isProven() && u.s.now < c.lateAt() { // the server may close each new connection at once
		u.limit.impose(u.s.now, u.open, notCrowded)
	}
}

// confirm records that a reply has proved the connection to work. The first such reply raises the upstream's limit,
// if the connection is above that limit.
func (c *Connection) confirm() {
	if c.session.isProven() {
		return
	}
	c.session.prove()
	u := c.Upstream
	if u.limit.isExceededBy(min(c.number, u.open)) {
		u.limit.raise(u.maxConnections())
	}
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
