package scheduler

import (
	"time"

	"mailproof/system/provider"
)

// A saturated lane claims the next email of a connection while that connection is still busy. This email is the follower,
// and the one that has the connection is the holder. The follower becomes the holder with the holder's reply, so no
// connection waits for a commit. Before that it may be recalled: it then gives its claim back, and sends nothing.

// quickWithin is how soon a connection's last email must have been accepted, so that the next one may get a follower.
// It is far below slowAfter, at which a follower is recalled.
const quickWithin = 250 * time.Millisecond

// Why a follower is recalled.
const (
	LaneStopped  Reason = "it was claimed ahead, and its process stops"
	LanePaused   Reason = "it was claimed ahead, and its lane or provider has paused"
	HolderSlow   Reason = "it was claimed ahead, and the email before it has had no reply for a second"
	HolderFailed Reason = "it was claimed ahead, and the email before it was not accepted"
)

// placesAhead returns how many emails the upstream may claim ahead now, and the connection for the first of them: the one
// that has been busy for longest.
func (u *Upstream) placesAhead() (first *Connection, n int) {
	isSaturated := (u.freeCapacity() <= 0 && !u.isGrowing) || (len(u.idle) == 0 && u.limit.isPartial())
	isHealthy := u.load.stuck == 0 && !u.health.breaker.result.ConcernsProvider()
	if !isSaturated || !isHealthy || u.share.state == yielding {
		return nil, 0
	}
	room := int(u.Lane.AheadShare*float64(len(u.attempts))) - u.extra
	for _, a := range u.attempts {
		if n < room && a.mayGetFollower() {
			if n == 0 {
				first = a.connection
			}
			n++
		}
	}
	return first, n
}

func (a *attempt) mayGetFollower() bool {
	c := a.connection
	return a.awaitsProvider() && !a.isProbe && c.follower == nil && c.isQuick && !c.session.hasEnded()
}

// mayGoAhead is false for a probe, whose result must not depend on another email.
func (u *Upstream) mayGoAhead(e *Entry) bool { return !u.health.isTrippedFor(e) }

// claimAhead makes an entry the follower of a connection, and reports whether there was a place for it.
func (u *Upstream) claimAhead(e *Entry) bool {
	c, _ := u.placesAhead()
	if c == nil || !u.mayGoAhead(e) {
		return false
	}
	c.follower = e.begin(Assignment{Upstream: u, Connection: c, Detour: e.detourTo(u), Ahead: true})
	c.follower.isExtra = true
	u.extra++
	return true
}

// Recall recalls an entry that waits for its [Turn], because its lane is suspended.
func (e *Entry) Recall() {
	if c := e.attempt.connection; c.follower == e.attempt {
		c.recallFollower(LanePaused)
	}
}

// watchFollower recalls the follower of a holder, if it would otherwise wait for long, or begin when it must not.
func (u *Upstream) watchFollower(holder *attempt) {
	c := holder.connection
	switch {
	case c.follower == nil:
	case u.Lane.stopped:
		c.recallFollower(LaneStopped)
	case u.health.isTrippedFor(c.follower.entry):
		c.recallFollower(LanePaused)
	case holder.awaitsProvider() && u.s.now >= holder.claimedAt+slowAfter: // the holder's watch has set the timer
		c.recallFollower(HolderSlow)
	}
}

func (c *Connection) recallFollower(reason Reason) {
	if f := c.follower; f != nil && !f.isRecalled {
		f.isRecalled = true
		c.isQuick = false
		c.Upstream.s.do(Turn{f.entry, reason})
	}
}

// judgeFollowers decides from a holder's reply whether emails may go on following each other.
func (a *attempt) judgeFollowers(reply Reply) {
	c := a.connection
	u := a.upstream
	u.watchFollower(a)
	c.isQuick = reply.Result == provider.Accepted && reply.ServerTime < quickWithin
	// The follower's envelope leaves with the dot. Until then, a fault of the holder's own does not concern it.
	isOwnFault := a.dotAt == 0 && (reply.Result == provider.Permanent || !reply.Result.ConcernsProvider())
	if reply.Result != provider.Accepted && !isOwnFault {
		c.recallFollower(HolderFailed)
	}
	// An API's throttle asks the whole client to wait. Over SMTP, each recall might cost a login.
	if reply.Result == provider.Throttled && !u.Lane.LoginProbes {
		for _, other := range u.Provider.upstreams {
			for _, holder := range other.attempts {
				holder.connection.recallFollower(LanePaused)
			}
		}
	}
}

// passConnection makes the follower, if there is one, the holder. A recalled follower keeps the connection too, until its
// claim has ended, because it may have left an envelope there.
func (a *attempt) passConnection() {
	c := a.connection
	u := a.upstream
	f := c.follower
	if f == nil {
		return
	}
	c.follower = nil
	a.isExtra, f.isExtra = true, false
	u.attempts = append(remove(u.attempts, a), f)
	if f.claimedAt > 0 { // the wait for its turn is no part of the attempt
		f.began += u.s.now - f.claimedAt
		f.claimedAt = u.s.now
	}
	if !f.isRecalled {
		u.s.do(Turn{Entry: f.entry})
	}
}

// releaseConnection ends an attempt's part in its connection.
func (a *attempt) releaseConnection() {
	c := a.connection
	u := a.upstream
	if !a.isExtra { // a holder with a follower has had no reply, so its handler has failed
		c.recallFollower(HolderFailed)
		a.passConnection()
	}
	if !a.isExtra {
		u.attempts = remove(u.attempts, a)
		c.becomeIdle()
		return
	}
	u.extra--
	if c.follower == a {
		c.follower = nil
	}
}
