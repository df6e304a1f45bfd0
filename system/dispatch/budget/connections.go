package budget

import "cmp"

// Connections describes the connections of one process, or the sum of all other processes. The budget only passes these
// figures on. The scheduler needs them because a refused connection is an outage only if no process has a connection,
// and because a process that gets no connection must be able to tell the others.
type Connections struct {
	Open    int
	Need    int  // of the most urgent lane that gets no connection; a lower Need goes first, and 0 means no need
	Limited bool // the provider has refused a further connection

	OpenInNeed int // only in the sum: the part of Open that belongs to processes with a Need
}

// OnPeers sets the function that is called at each change in the connections of the other processes.
func (b *Budget) OnPeers(f func(Connections)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onPeers = f
	b.peers = Connections{} // f has not been told of any connection yet
}

// SetConnections publishes this process's connections: at once if the change may matter to other processes, and
// otherwise within a second.
func (b *Budget) SetConnections(c Connections) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if old := b.connections; c.Need != old.Need || (c.Open == 0) != (old.Open == 0) || b.peers.Need > 0 {
		b.kick()
	}
	b.connections = c
}

// ConnectionRefused reads the connections of the other processes again. If the refusal is a throttle, its reply counts
// towards the alert.
func (b *Budget) ConnectionRefused(isThrottle bool, reply string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if isThrottle {
		b.throttles++
		b.lastReply = reply
	}
	b.kick()
}

// competesForConnections reports that this process waits for a connection, or that another process may soon need one of
// this process's connections. The caller holds b.mu.
func (b *Budget) competesForConnections() bool {
	sharesLimit := b.connections.Limited && b.connections.Open > 0 && b.peers.Open > 0
	return b.connections.Need > 0 || sharesLimit
}

// PeerName is the name of this process among those that share the account.
func (b *Budget) PeerName() string { return b.name }

// reportPeerChanges is called by drive alone, so the changes arrive in order.
func (b *Budget) reportPeerChanges() {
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
