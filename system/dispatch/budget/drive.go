package budget

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"
)

const (
	// refreshEvery is the longest time between two reads of the state, in a process that sends or waits.
	refreshEvery = time.Second
	// ticketPoll replaces refreshEvery while a ticket waits, or while the process competes for connections.
	ticketPoll = 100 * time.Millisecond
	// storeTimeout is the longest that a ticket waits for the budget's SQL statement. After a failure, the process
	// decides without the store for aloneFor.
	storeTimeout, aloneFor = time.Second, 5 * time.Second
	// replyDelay is how long an ordinary reply waits for a write that it can share.
	replyDelay = cellWidth
	// maxLag limits the burst that makes up for a slow statement.
	maxLag = 200 * time.Millisecond
	// maxLagAtLearnedLimit is lower, because a larger burst is throttled, and each throttle lowers a learned limit.
	maxLagAtLearnedLimit = maxLag / 2
)

// storeSync tracks how far this process is in sync with the stored state.
type storeSync struct {
	version int64
	read    bool          // the state was read at least once
	offset  time.Duration // the database's clock minus this process's
	retryAt time.Duration // when to use the store again after a failure
	lag     time.Duration // how long the last step took, up to maxLag
}

// kick makes drive look at the queues and the events. The caller holds b.mu.
func (b *Budget) kick() {
	if !b.driving {
		b.driving = true
		go b.drive()
		return
	}
	select {
	case b.kicks <- struct{}{}:
	default:
	}
}

func (b *Budget) kickIfEventsAreDue() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.eventsAreDue() {
		b.kick()
	}
}

// eventsAreDue reports that the events need a write of their own. The caller holds b.mu.
func (b *Budget) eventsAreDue() bool {
	now := b.clock()
	return slices.ContainsFunc(b.events, func(e event) bool { return e.storeBy <= now })
}

// drive grants permits and records events until no request waits. One goroutine does this for the whole process, so
// requests that arrive together share an SQL statement.
func (b *Budget) drive() {
	for {
		wait := b.step()
		b.reportPeerChanges()
		b.mu.Lock()
		idle := len(b.events) == 0 && len(b.kicks) == 0 && len(slices.Concat(b.queues[:]...)) == 0 && !b.competesForConnections()
		b.driving = !idle
		b.mu.Unlock()
		if idle {
			return
		}
		select {
		case <-b.kicks:
		case <-time.After(wait):
		}
	}
}

// plan is a proposed change of the state. It takes effect only if no other process has changed the state meanwhile.
type plan struct {
	state   state
	changed bool
	limited bool // state includes the process's own history
	events  int  // how many of the process's events state includes
	granted []*Permit
	gap     time.Duration // the time since the last request, divided among the granted permits
	wait    time.Duration // until the next permit may be available
}

// step makes a plan and stores it with compare-and-swap, and plans again after a conflict. It returns the time until
// the next step is needed.
func (b *Budget) step() time.Duration {
	began := b.clock()
	for {
		if !b.shared.read {
			b.syncState(nil)
		}
		p := b.plan()
		next := &p.state
		if !p.changed {
			next = nil
		}
		if b.syncState(next) {
			b.shared.lag = min(b.clock()-began, maxLag)
			b.carryOut(p)
			return p.wait
		}
	}
}

func (b *Budget) plan() plan {
	b.mu.Lock()
	defer b.mu.Unlock()
	offset := b.shared.offset
	now := b.clock() + offset
	p := plan{state: b.view.clone(), limited: b.limited, events: len(b.events), wait: refreshEvery}
	s := &p.state
	if b.limited {
		for _, c := range b.own {
			s.Accepted = append(s.Accepted, cell{c.At + offset, c.N})
		}
	}
	s.age(now)
	for _, e := range b.events {
		e.began, e.at = e.began+offset, e.at+offset
		s.apply(e, b.cfg.Limits)
	}
	s.Hold = max(s.Hold, b.hold+offset)
	own := peer{Open: b.connections.Open, Need: b.connections.Need}
	if b.competesForConnections() {
		p.wait = ticketPoll
	}
	sinceLast := now - s.Last
	for class := range classes {
		b.serve(&p, class, &own)
	}
	p.gap = sinceLast / time.Duration(max(len(p.granted), 1))
	p.changed = b.eventsAreDue() || len(p.granted) > 0
	_, announced := s.Peers[b.name]
	needsEntry := s.limited(b.cfg.Limits) || own.Open > 0 || own.Need > 0 || announced
	if needsEntry && s.announce(b.name, own) {
		p.changed = true
	}
	if !p.changed && p.events > 0 { // the events wait for the next write
		p.events = 0
		p.state = b.view
	}
	return p
}

// serve adds to a plan the permits that the queue of a class gets now.
func (b *Budget) serve(p *plan, class Class, own *peer) {
	s, now := &p.state, p.state.At
	for _, permit := range b.queues[class] {
		own.Waiting[class] = (permit.rank + b.shared.offset).Truncate(time.Millisecond)
		at := s.earliest(now, class, b.cfg.Limits, b.name, *own)
		if at > now {
			if p.wait = min(p.wait, at-now); class == Ticket {
				p.wait = min(p.wait, ticketPoll)
			}
			return
		}
		p.granted = append(p.granted, permit)
		s.take(now, class, b.cfg.Limits, b.shared.lag)
	}
	own.Waiting[class] = 0
}

// announce sets the entry of a process, and reports whether the other processes must be told.
func (s *state) announce(name string, own peer) bool {
	old := s.Peers[name]
	own.Seen = old.Seen
	if own == old && (own == peer{Seen: old.Seen} || s.At < old.Seen+peerLife/3) {
		return false
	}
	if own.Seen = s.At; s.Peers == nil {
		s.Peers = map[string]peer{}
	}
	s.Peers[name] = own
	maps.DeleteFunc(s.Peers, func(_ string, p peer) bool { return p == peer{Seen: p.Seen} })
	return true
}

func (b *Budget) carryOut(p plan) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.clock()
	if b.events = b.events[p.events:]; p.changed && p.limited {
		b.own = nil
	}
	b.view = p.state
	b.offset = b.shared.offset
	b.limited = len(b.events) > 0 || b.view.limited(b.cfg.Limits) || now < b.hold
	for _, permit := range p.granted {
		class := permit.event.class
		waited := now-permit.asked > b.tolerableWait(class)
		e := event{class: class, began: now, gap: p.gap, counted: true, waited: waited}
		i := slices.Index(b.queues[class], permit)
		if i < 0 || now < b.hold { // the request has left the queue, or a Retry-After has come meanwhile
			e.at = now
			b.events = append(b.events, e)
			continue
		}
		b.queues[class] = slices.Delete(b.queues[class], i, i+1)
		permit.event = e
		close(permit.granted)
	}
}

// tolerableWait is how long a request may wait before it counts as held back by the limit, and not just by the few
// requests ahead of it.
func (b *Budget) tolerableWait(class Class) time.Duration {
	if class == Ticket {
		return max(2*peerPoll, min(5*b.view.interval(b.cfg.Limits), 2*maxTicketGap))
	}
	return 2 * peerPoll
}

// syncState stores next, or only reads if next is nil. If another process has changed the state, syncState makes that
// state the view, and returns false.
func (b *Budget) syncState(next *state) (holds bool) {
	asked := b.clock()
	if b.cfg.Store == nil || asked < b.shared.retryAt {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	row, swapped, err := swap(ctx, b.cfg.Store, b.cfg.Account, b.shared.version, next)
	if err != nil {
		b.cfg.Log.Warn("the provider's budget is not shared, this process decides alone for some seconds", "error", err)
		b.shared.retryAt = b.clock() + aloneFor
		return true
	}
	// The database read its clock between the request and the response.
	b.shared.offset = min(max(b.shared.offset, row.Now-b.clock()), row.Now-asked)
	known := b.shared.version
	b.shared.version, b.shared.read = row.Version, true
	if swapped || row.Version == known {
		return swapped || next == nil
	}
	var stored state
	if json.Unmarshal(row.Data, &stored) != nil {
		stored = state{} // the state is learned again
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.view, b.offset = stored, b.shared.offset
	return false
}

// swap stores next as JSON, unless it is nil.
func swap[T any](ctx context.Context, store Store, key string, version int64, next *T) (row Row, swapped bool, err error) {
	var data []byte
	if next != nil {
		if data, err = json.Marshal(next); err != nil {
			return Row{}, false, err
		}
	}
	return store.Swap(ctx, key, version, data)
}
