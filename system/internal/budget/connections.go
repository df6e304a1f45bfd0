package budget

import "cmp"

// Connections are those of one process, or of all the others. The budget only passes them on: a refused connection
// is an outage only if no process has one, and a process that gets none must be able to say so.
type Connections struct {
	Open    int
	Need    int  // ranks the most urgent lane that gets no connection; a lower one goes first, and 0 is none
	Limited bool // the provider has refused one more

	OpenInNeed int // of the others: the part of Open that belongs to processes with a Need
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

// competesForConnections reports that this process waits for one, or that another may soon wait for one of its own. The
// caller holds b.mu.
func (b *Budget) competesForConnections() bool {
	sharesLimit := b.connections.Limited && b.connections.Open > 0 && b.peers.Open > 0
	return b.connections.Need > 0 || sharesLimit
}

// PeerName is the name of this process among those that share the account.
func (b *Budget) PeerName() string { return b.name }

// ConnectedPeers returns the names of the other processes that had a connection at the last read, and reads again.
func (b *Budget) ConnectedPeers() (names []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kick()
	for name, p := range b.view.Peers {
		if name != b.name && p.Open > 0 {
			names = append(names, name)
		}
	}
	return names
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
		if name != b.name && p.Need > 0 {
			sum.OpenInNeed += p.Open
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
