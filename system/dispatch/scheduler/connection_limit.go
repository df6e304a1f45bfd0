package scheduler

import "time"

const (
	// firstRedial is the backoff after a refused connection. It doubles up to maxShortPause.
	firstRedial = 50 * time.Millisecond
	// headroomPerRise is how many further connections each rise of a limit allows, so that a limit which the provider
	// has lifted holds no burst back.
	headroomPerRise = 2
)

// connectionLimit is what an upstream has learnt about how many connections its provider allows.
//
//	any state -- impose: a dial fails or is late, or a connection is given up --> limited
//	limited   -- raise: a connection above the limit works                    --> limited, or unlimited at the lane's maximum
//	any state -- lift: the dials failed because of an outage                  --> unlimited
//
// For example, the fifth dial is refused, so the limit is 4. After the backoff, the upstream dials one more. If that
// connection carries an email, the limit is 5, and the upstream may have 7 connections without a backoff.
type connectionLimit struct {
	state limitState
	// These two count only in the state limited.
	proven   int // connections that have worked at the same time
	headroom int // further connections that need no backoff

	backoff  time.Duration // the last one; with 0, the next is firstRedial
	redialAt time.Duration // the end of the backoff
	// crowdedUntil is how long the last dial counts as refused by the server's limit. Until then, less urgent lanes and
	// processes close connections for this upstream.
	crowdedUntil time.Duration
}

type limitState int

const (
	unlimited limitState = iota // only the lane's size bounds the connections
	limited
)

// limitCause says whether closing other connections might help an upstream that is limited.
type limitCause int

const (
	notCrowded   limitCause = iota // a failed login, a session that ended at once, or a connection that was given up
	maybeCrowded                   // the server may have reached its limit of connections
)

// dialRuling is what a limit says about one more dial.
type dialRuling int

const (
	dialNow          dialRuling = iota
	dialAfterBackoff            // the dial would test the limit, so it waits for redialAt
	doNotDial                   // another dial or connection is testing the limit
)

// ruleOnDial decides on one more dial, beside the open connections and the dials that are expected to succeed.
func (l *connectionLimit) ruleOnDial(open, expected int) dialRuling {
	allowed := l.proven + l.headroom
	switch {
	case l.state == unlimited, open+expected < allowed:
		return dialNow
	case expected > 0, open > allowed:
		return doNotDial
	}
	return dialAfterBackoff
}

func (l *connectionLimit) isExceededBy(connections int) bool {
	return l.state == limited && connections > l.proven
}

// isPartial reports that the provider has allowed some connections, and refused a further one.
func (l *connectionLimit) isPartial() bool { return l.state == limited && l.proven > 0 }

// impose limits the upstream to the connections that work. Dials that fail together double the backoff only once.
func (l *connectionLimit) impose(now time.Duration, working int, cause limitCause) {
	if now >= l.redialAt {
		l.backoff = min(max(2*l.backoff, firstRedial), maxShortPause)
		l.redialAt = now + l.backoff
	}
	l.state = limited
	l.proven = working
	l.headroom = 0
	if cause == maybeCrowded {
		l.crowdedUntil = l.redialAt + 2*lateAfter
	}
}

// raise adds one connection that has proved to work. A limit that reaches maxConnections ends.
func (l *connectionLimit) raise(maxConnections int) {
	l.proven++
	l.headroom += headroomPerRise
	l.backoff = 0
	if l.proven+l.headroom >= maxConnections {
		l.state = unlimited
	}
}

func (l *connectionLimit) lift() {
	l.state = unlimited
	l.backoff = 0
}

// endCrowding follows a dial that has succeeded.
func (l *connectionLimit) endCrowding() { l.crowdedUntil = 0 }

// restartBackoff lets the upstream dial soon, and begins the doubling anew.
func (l *connectionLimit) restartBackoff(now time.Duration) {
	l.backoff = 0
	l.redialAt = now + firstRedial
}

// waitUntil replaces the end of the backoff.
func (l *connectionLimit) waitUntil(at time.Duration) { l.redialAt = at }

// endWait lets the upstream dial now. The next failure still doubles the backoff.
func (l *connectionLimit) endWait(now time.Duration) { l.redialAt = min(l.redialAt, now) }
