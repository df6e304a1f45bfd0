package scheduler

import (
	"cmp"
	"time"

	"mailproof/system/provider"
)

const (
	// yieldEvery is how often an upstream closes a connection that it could use, while a more urgent lane gets no
	// connection.
	yieldEvery = 100 * time.Millisecond
	// yieldFor is how long the upstream then waits before it dials again.
	yieldFor = 2 * time.Second
)

// share is an upstream's part in sharing a provider's connections. [Provider.shareConnections] decides its state.
type share struct {
	state       shareState
	nextYieldAt time.Duration // the earliest time at which it gives up another connection
}

type shareState int

const (
	keeping  shareState = iota // the upstream keeps the connections that it can use
	yielding                   // it gives them up one by one for a more urgent lane or process, and dials only if it has none
)

// Need says how badly a lane needs a connection that its provider refuses. A lower Need goes first, and 0 means no
// need. It is 1 for urgent emails, 3 for tickets and 5 for campaigns, plus 1 if the lane has a working connection.
// Other processes read these numbers from the shared state, so they must not change.
type Need = int

var needs = map[Rank]Need{Urgent: 1, Ticket: 3, Transactional: 3, Reminder: 3, Marketing: 5}

func needOf(rank Rank, connections int) Need { return needs[rank] + min(connections, 1) }

func hasNoConnection(need Need) bool { return need%2 == 1 }

// working counts the connections that no slow attempt holds.
func (u *Upstream) working() int { return u.open - u.load.stuck }

// need returns the most urgent [Need] of this process's upstreams, leaving out except.
func (p *Provider) need(except *Upstream) (need Need) {
	for _, u := range p.upstreams {
		if u != except && u.isCrowdedOut() {
			need = moreUrgent(need, needOf(u.next.Rank, u.working()))
		}
	}
	return need
}

func moreUrgent(a, b Need) Need { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (u *Upstream) isCrowdedOut() bool {
	isKeptWaiting := u.needsConnection && (u.working() == 0 || u.s.reachedOrSetTimer(u.next.offeredAt+lateAfter))
	return isKeptWaiting && (u.hasLateDial() || !u.s.reachedOrSetTimer(u.limit.crowdedUntil))
}

// Peers sums up the [UsageChanged] of the other processes.
type Peers struct {
	Open       int
	OpenInNeed int  // the part of Open that belongs to processes with a Need
	Need       Need // the most urgent need
}

// PeersChanged reports a change in the connections of the other processes.
func (p *Provider) PeersChanged(peers Peers) {
	if peers.Open < p.peers.Open {
		p.noteFreedConnection()
	}
	if peers.Open > p.peers.Open {
		p.peersVouchedUntil = p.s.now + peerDialVouchesFor
	}
	if peers.Open > 0 {
		p.peersConnectedUntil = Never
	} else {
		p.peersConnectedUntil = min(p.peersConnectedUntil, p.s.now+peerRedialsWithin)
	}
	p.trial.weighPeers(p.peers, peers)
	p.peers = peers
	for _, b := range []*breaker{&p.health.breaker, &p.campaigns.breaker} {
		if b.result == provider.NoConnection && peers.Open > 0 { // this process had not heard of those connections yet
			b.forgetFailures()
		}
	}
}

// noteFreedConnection lets the upstreams that need a connection try again soon. The server needs a moment to notice a
// close.
func (p *Provider) noteFreedConnection() {
	p.freedAt = p.s.now
	for _, u := range p.upstreams {
		if u.share.state == keeping && u.isCrowdedOut() {
			u.limit.restartBackoff(p.s.now)
			p.s.setTimer(u.limit.redialAt)
		}
	}
}

// shareConnections closes connections for the lanes and processes that need them more.
func (p *Provider) shareConnections() {
	freedAt := p.freedAt
	for _, u := range p.upstreams {
		need := moreUrgent(p.heededPeersNeed(), p.need(u))
		switch {
		case u.mustYieldTo(need):
			u.share.state = yielding
		case u.share.state == yielding:
			u.share.state = keeping
			u.serve() // the upstream may dial again
		}
		if need > 0 && u.next == nil {
			u.closeUnused(need)
		}
		if u.share.state == yielding {
			u.yieldOne(need)
		}
	}
	if p.freedAt > freedAt { // that may have ended a [Connection.keptUntil] of an earlier upstream
		p.shareConnections()
	}
}

// mustYieldTo reports that an upstream with ready entries must give up a connection: even with one connection less, its
// own need would be less urgent than need.
func (u *Upstream) mustYieldTo(need Need) bool {
	if need == 0 || u.next == nil {
		return false
	}
	return need < needOf(u.next.Rank, u.open-1)
}

// closeUnused closes the connections of an upstream without ready entries. It keeps one connection for the next email,
// unless the lane in need has no connection at all.
func (u *Upstream) closeUnused(need Need) {
	for u.working() > 1 || hasNoConnection(need) {
		if !u.closeForOther(need) {
			return
		}
	}
}

// yieldOne closes a connection that the upstream could use, and keeps the upstream from dialling again at once.
func (u *Upstream) yieldOne(need Need) {
	if !u.s.reachedOrSetTimer(u.share.nextYieldAt) {
		return
	}
	if !u.closeForOther(need) {
		return
	}
	u.limit.impose(u.s.now, u.open, notCrowded)
	u.limit.waitUntil(u.s.now + yieldFor)
	u.share.nextYieldAt = u.s.now + yieldEvery
	u.s.setTimer(u.share.nextYieldAt)
}

// keptUntil keeps a connection open for as long as it took to open. Otherwise two lanes could keep each other from
// sending to a server that is slow to greet.
//
// A server at its limit may instead queue the dials, and greet any of them when a connection is freed. The time in that
// queue does not count, because the lane may have got a connection that was freed for a more urgent one. The news that
// another process has freed it can come after the greeting.
func (c *Connection) keptUntil() time.Duration {
	p := c.Upstream.Provider
	took := c.openedAt - c.dialledAt
	mayHaveBeenQueued := c.dial.isLate() && p.freedAt >= c.openedAt-p.fastestDial-lateAfter
	if mayHaveBeenQueued {
		took = p.fastestDial
	}
	return c.openedAt + min(took, maxSilence)
}

// closeForOther closes an idle connection, unless that is too new. The upstream's dials end too, because the server
// would accept them before the other lane's dial.
func (u *Upstream) closeForOther(need Need) bool {
	if len(u.idle) == 0 || !u.s.reachedOrSetTimer(u.idle[0].keptUntil()) {
		return false
	}
	if u.isFull() {
		u.postponeLoginProbe()
	}
	u.idle[0].close()
	for _, c := range u.dials {
		u.s.do(Close{c})
	}
	u.dials = nil
	u.Provider.noteFreedConnection()
	u.Provider.beginTrial(need)
	return true
}
