package scheduler

import (
	"cmp"
	"time"
)

const (
	// yieldEvery is how often a link closes a connection that it could use, while a more urgent one gets none.
	yieldEvery = 100 * time.Millisecond
	// yieldFor is how long it then leaves the capacity to the other.
	yieldFor = 2 * time.Second
)

// Need says how badly a lane needs a connection that its provider refuses. A lower one goes first, and 0 is none.
// It is 1 for urgent emails, 3 for tickets and 5 for campaigns, and one more if the lane has a working connection.
// Other processes read it from the shared state, so the numbers must stay.
type Need = int

var needs = map[Rank]Need{Urgent: 1, Ticket: 3, Transactional: 3, Marketing: 5}

func needOf(rank Rank, connections int) Need { return needs[rank] + min(connections, 1) }

func hasNoConnection(need Need) bool { return need%2 == 1 }

// working counts the connections that no slow attempt holds.
func (k *Link) working() int { return k.open - k.load.stuck }

// need returns the most urgent one of this process, except that of one link.
func (p *Provider) need(except *Link) (need Need) {
	for _, k := range p.links {
		if k != except && k.isCrowdedOut() {
			need = moreUrgent(need, needOf(k.next.Rank, k.working()))
		}
	}
	return need
}

func moreUrgent(a, b Need) Need { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (k *Link) isCrowdedOut() bool {
	isKeptWaiting := k.needsConnection && (k.working() == 0 || k.s.reachedOrSetTimer(k.next.offeredAt+lateAfter))
	return isKeptWaiting && (len(k.dials) > k.timelyDials(Never, true) || !k.s.reachedOrSetTimer(k.crowdedUntil))
}

// Peers sums up the [UsageChanged] of the other processes.
type Peers struct {
	Open       int
	OpenInNeed int  // the part of Open that belongs to processes with a Need
	Need       Need // the most urgent one
}

// PeersChanged takes each new sum.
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
		if b.result == NoConnection && peers.Open > 0 { // this process had not heard of those connections yet
			b.run = run{}
		}
	}
}

// noteFreedConnection lets the links that need a connection try again soon. The server needs a moment to notice a close.
func (p *Provider) noteFreedConnection() {
	for _, k := range p.links {
		if !k.yields && k.isCrowdedOut() {
			k.redial = 0
			k.redialAt = p.s.now + firstRedial
			p.s.setTimer(k.redialAt)
		}
	}
}

// shareConnections closes connections for the lanes and processes that need them more.
func (p *Provider) shareConnections() {
	for _, k := range p.links {
		need := moreUrgent(p.heededPeersNeed(), p.need(k))
		yielded := k.yields
		k.yields = k.mustYieldTo(need)
		if yielded && !k.yields {
			k.serve() // it may dial again
		}
		if need > 0 && k.next == nil {
			k.closeUnused(need)
		}
		if k.yields {
			k.yieldOne(need)
		}
	}
}

// mustYieldTo reports that a link has entries, but would need a connection less than another lane after closing one.
func (k *Link) mustYieldTo(need Need) bool {
	if need == 0 || k.next == nil {
		return false
	}
	return need < needOf(k.next.Rank, k.open-1)
}

// closeUnused closes the connections of a link without entries. It keeps one for the next email, unless the lane in
// need has none.
func (k *Link) closeUnused(need Need) {
	for k.working() > 1 || hasNoConnection(need) {
		if !k.closeForOther(need) {
			return
		}
	}
}

// yieldOne closes a connection that the link could use, and keeps it from dialling again at once.
func (k *Link) yieldOne(need Need) {
	if !k.s.reachedOrSetTimer(k.yieldAt) {
		return
	}
	if !k.closeForOther(need) {
		return
	}
	k.refuseConnection(k.open, false)
	k.redialAt = k.s.now + yieldFor
	k.yieldAt = k.s.now + yieldEvery
	k.s.setTimer(k.yieldAt)
}

// closeForOther closes an idle connection if it may. The link's dials end too: they are first in the server's line.
func (k *Link) closeForOther(need Need) bool {
	if len(k.idle) == 0 || !k.s.reachedOrSetTimer(k.idle[0].keptUntil) {
		return false
	}
	if k.isFull() {
		k.postponeLoginProbe()
	}
	k.idle[0].close()
	for _, c := range k.dials {
		k.s.do(Close{c})
	}
	k.dials = nil
	k.Provider.noteFreedConnection()
	k.Provider.beginTrial(need)
	return true
}
