package budget

import "cmp"

// Connections are those of one process, or of all the others. The budget only passes them on: a refused connection
// is an outage only if no process has one, and a process that gets none must be able to say so.
type Connections struct {
	Open    int
	Need    int  // ranks the most urgent lane that gets no connection; a lower one goes first, and 0 is none
	Limited bool // the provider has refused one more
}

// OnPeers sets the function that hears of each change in the other processes.
func (b *Budget) OnPeers(f func(Connections)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onPeers = f
	b.peers = Connections{} // f has heard of none
}

// SetConnections tells the other processes, at once if that may matter to them, and otherwise within a second.
func (b *Budget) SetConnections(c Connections) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if old := b.connections; c.Need != old.Need || (c.Open == 0) != (old.Open == 0) || b.peers.Need > 0 {
		b.kick()
	}
	b.connections = c
}

// ConnectionRefused reads the connections of the other processes again. The reply of a throttle counts for the alert.
func (b *Budget) ConnectionRefused(isThrottle bool, reply string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if isThrottle {
		b.throttles++
		b.lastReply = reply
	}
	b.kick()
}

// tellPeers is called by drive alone, so the changes arrive in order.
func (b *Budget) tellPeers() {
	b.mu.Lock()
	var sum Connections
	for name, p := range b.view.Peers {
		if name != b.name {
			sum.Open += p.Open
			sum.Need = min(cmp.Or(sum.Need, p.Need), cmp.Or(p.Need, sum.Need))
		}
	}
	changed := sum != b.peers
	b.peers = sum
	onPeers := b.onPeers
	b.mu.Unlock()
	if changed {
		onPeers(sum)
	}
}
