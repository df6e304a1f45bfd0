package scheduler

import (
	"cmp"
	"time"
)

const (
	// yieldEvery is how often a link closes a connection that it could use, while a more urgent one gets none.
	yieldEvery = 100 * time.Millisecond
	// yieldFor is how long it then leaves the room to the other.
	yieldFor = 2 * time.Second
)

// Need says how badly a lane needs a connection that its provider refuses. A lower one goes first, and 0 is none.
// It is 1 for urgent emails, 3 for tickets and 5 for campaigns, and one more if the lane has a working connection.
// Other processes read it from the shared state, so the numbers must stay.
type Need = int

var needs = map[Rank]Need{Urgent: 1, Ticket: 3, Transactional: 3, Marketing: 5}

// need returns the most urgent one of this process, except that of one link.
func (p *Provider) need(except *Link) (need Need) {
	for _, k := range p.links {
		if k != except && k.isCrowdedOut() {
			need = moreUrgent(need, needs[k.next.Rank]+min(k.open-k.load.stuck, 1))
		}
	}
	return need
}

func moreUrgent(a, b Need) Need { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func (k *Link) isCrowdedOut() bool {
	isKeptWaiting := k.needsConnection && (k.open == k.load.stuck || k.s.passed(k.next.offeredAt+lateAfter))
	return isKeptWaiting && (len(k.dials) > k.timelyDials(Never, true) || !k.s.passed(k.crowdedUntil))
}

// PeersChanged sums up the [UsageChanged] of the other processes.
func (p *Provider) PeersChanged(open int, need Need) {
	if open < p.peersOpen {
		p.noteRoom()
	}
	p.peersOpen = open
	p.peersNeed = need
	for _, g := range []*gate{&p.health.gate, &p.campaigns.gate} {
		if g.result == NoConnection && open > 0 { // this process had not heard of those connections yet
			g.run = run{}
		}
	}
}

// noteRoom lets the links that need a connection try again soon. The server needs a moment to notice a close.
func (p *Provider) noteRoom() {
	for _, k := range p.links {
		if !k.yields && k.isCrowdedOut() {
			k.redial = 0
			k.redialAt = p.s.now + firstRedial
			p.s.passed(k.redialAt)
		}
	}
}

// makeRoom closes connections for the lanes and processes that need them more.
func (p *Provider) makeRoom() {
	for _, k := range p.links {
		need := moreUrgent(p.peersNeed, p.need(k))
		yielded := k.yields
		k.yields = need > 0 && k.next != nil && need < needs[k.next.Rank]+min(k.open-1, 1)
		if yielded && !k.yields {
			k.serve() // it may dial again
		}
		// A link without entries keeps one connection for the next email, unless the other lane has none.
		for need > 0 && k.next == nil && (k.open-k.load.stuck > 1 || need%2 == 1) && k.closeForOther() {
		}
		if k.yields && p.s.passed(k.yieldAt) && k.closeForOther() {
			k.refuseConnection(k.open, false)
			k.redialAt = p.s.now + yieldFor
			k.yieldAt = p.s.now + yieldEvery
			p.s.passed(k.yieldAt)
		}
	}
}

// closeForOther closes an idle connection if it may. The link's dials end too: they are first in the server's line.
func (k *Link) closeForOther() bool {
	if len(k.idle) == 0 || !k.s.passed(k.idle[0].keptUntil) {
		return false
	}
	k.idle[0].close()
	for _, c := range k.dials {
		k.s.do(Close{c})
	}
	k.dials = nil
	k.Provider.noteRoom()
	return true
}
