package budget

import (
	"context"
	"math"
	"time"

	"mailproof/system/internal/connlimit"
	"mailproof/system/retry"
)

const (
	// sessionPoll is how often a dial that waits looks again. A diagnosis takes at most sessionWait.
	sessionPoll, sessionWait = 50 * time.Millisecond, 500 * time.Millisecond
	// closeLag is how long a closed connection still counts. The server needs a moment too, and a dial
	// that it refused meanwhile would lower the limit.
	closeLag = 20 * time.Millisecond
)

// redial is the wait of a dial for which the limit has no room.
var redial = retry.Backoff{First: 3 * sessionPoll / 2, Max: 3 * sessionPoll / 2}

// sessions counts the SMTP connections of one process. b.mu guards it.
type sessions struct {
	open, dialing int
	closed        int // those of open that ended less than closeLag ago
	overdue       int // dials whose greeting is late: it may never come, so they keep no other dial out
	failed        int // dials since the last greeting
	silent        int // overdue ones since then, while other connections worked
	greetings     greetings
	acceptedAt    time.Duration // when the provider last accepted an email
	closedAt      time.Duration // when a connection last ended
	blockedUntil  time.Duration // a dial waits for the other processes to close idle connections
	closing       bool          // a goroutine closes the idle ones
}

// Context returns a context under which a sender reports its connections to the budget of p.
func (p *Place) Context(ctx context.Context) context.Context {
	return connlimit.WithAccount(ctx, account{p.b, p})
}

// OnConnectionLimit adds a sender. If it has a method CloseIdle, that is called when another lane or
// process needs the connections.
func (b *Budget) OnConnectionLimit(sender any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s, ok := sender.(interface{ CloseIdle() }); ok {
		b.closers = append(b.closers, s.CloseIdle)
	}
}

// closeIdle closes the idle connections, if that is still needed when an earlier call has ended. needed
// is called with b.mu held, and may be nil.
func (b *Budget) closeIdle(needed func() bool) {
	b.closing <- struct{}{}
	defer func() { <-b.closing }()
	b.mu.Lock()
	closers := b.closers
	if needed != nil && !needed() {
		closers = nil
	}
	b.mu.Unlock()
	for _, closeIdle := range closers {
		closeIdle()
	}
	if len(closers) > 0 {
		time.Sleep(closeLag + time.Millisecond) // until they do not count
	}
}

// others sums up the other processes. used is the connections that they have or need. Like the next four
// methods, it needs b.mu.
func (b *Budget) others() (sum peer, used int) {
	for name, p := range b.view.Peers {
		if name != b.name && b.clock()+b.offset <= p.Seen+peerLife {
			sum.Open, sum.Dialing, sum.Blocked = sum.Open+p.Open, sum.Dialing+p.Dialing, sum.Blocked || p.Blocked
			sum.Greeting, sum.AcceptedAt = max(sum.Greeting, p.Greeting), max(sum.AcceptedAt, p.AcceptedAt)
			used += max(p.Open, total(p.Busy))
		}
	}
	return sum, used
}

// atLimit reports that one more connection would exceed the learned limit.
func (b *Budget) atLimit() bool {
	others, _ := b.others()
	limit := b.view.Connections.Limit
	return limit > 0 && others.Open+others.Dialing+b.sessions.open+b.sessions.dialing-b.sessions.overdue >= limit
}

// refreshView has the state read again, unless that has just happened.
func (b *Budget) refreshView() {
	if b.clock() >= b.readAt+peerPoll {
		b.kick()
	}
}

// ownEntry is what the other processes must know about this one.
func (b *Budget) ownEntry() peer {
	s := &b.sessions
	own := peer{Busy: b.busy, Open: s.open, Dialing: s.dialing - s.overdue, Blocked: b.clock() < s.blockedUntil}
	if s.open > 0 || s.acceptedAt > 0 && b.clock() < s.acceptedAt+peerLife {
		own.Greeting, own.AcceptedAt = s.greetings.usual, (s.acceptedAt + b.shared.offset).Truncate(time.Millisecond)
	}
	return own
}

// releaseSurplus closes idle connections that no request is about to use, if they may keep another out.
func (b *Budget) releaseSurplus() {
	s := &b.sessions
	needed := func() bool {
		others, used := b.others()
		own, limit := s.open+s.dialing, b.view.Connections.Limit
		full := limit > 0 && own+used >= limit
		return own-s.closed > total(b.busy) && (full || others.Blocked)
	}
	if s.closing || !needed() {
		return
	}
	s.closing = true
	go func() {
		b.closeIdle(needed)
		b.mu.Lock()
		defer b.mu.Unlock()
		s.closing = false
	}()
}

// BeginDial implements [connlimit.Account].
func (a account) BeginDial(ctx context.Context) bool {
	a.place.connectedAt.Store(math.MaxInt64)
	b := a.Budget
	if b.tryDial() {
		return true
	}
	b.closeIdle(b.atLimit) // those of other lanes
	if b.tryDial() {
		return true
	}
	_ = retry.Sleep(ctx, redial.After(1)) // so that two processes do not take the same room
	return false
}

func (b *Budget) tryDial() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.atLimit() {
		b.refreshView()
		return false
	}
	if b.sessions.dialing++; b.view.Connections.Limit > 0 {
		b.kick()
	}
	return true
}

// EndDial implements [connlimit.Account].
func (b *Budget) EndDial(greeted bool, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := &b.sessions
	s.dialing, s.failed = s.dialing-1, s.failed+1
	if greeted {
		s.open, s.failed, s.silent = s.open+1, 0, 0
	}
	others, _ := b.others()
	atCeiling := s.open+others.Open >= b.view.Connections.Ceiling
	alone := s.open+others.Open == 1 && s.closedAt <= b.clock()-took
	if greeted && s.greetings.greeted(b.clock(), took, s.open, atCeiling, alone) && b.view.Connections.Limit > 0 {
		b.events = append(b.events, event{Reply: Reply{Kind: slowToGreet}, at: b.clock()})
	}
	if b.view.Connections.Limit > 0 || greeted && s.open == 1 {
		b.kick()
	}
}

// Connected implements [connlimit.Account].
func (a account) Connected() { a.place.connectedAt.CompareAndSwap(math.MaxInt64, int64(a.clock())) }

// ConnectedWithin reports that the request of p waits for a new connection, or did less than d ago.
func (p *Place) ConnectedWithin(d time.Duration) bool {
	at := time.Duration(p.connectedAt.Load())
	return at > 0 && at > p.b.clock()-d
}

// Closed implements [connlimit.Account].
func (b *Budget) Closed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sessions.closed++
	b.sessions.closedAt = b.clock()
	time.AfterFunc(closeLag, b.uncount)
}

func (b *Budget) uncount() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sessions.closed--
	if b.sessions.open--; b.view.Connections.Limit > 0 || b.sessions.open == 0 {
		b.kick()
	}
}

func total(busy [classes]int) int { return busy[Ticket] + busy[Lookup] + busy[Marketing] }
