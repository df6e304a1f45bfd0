// Package proxy stands between clients and a server, and loses exactly the answer that
// matters: the server has done what it was asked, has said so, and the client never
// reads it. It can also refuse, cut, stall and slow down connections.
//
// It guarantees that a lost answer was given, and was about work that is done:
//
//   - Postgres: CommandComplete was read, and the ReadyForQuery after it said that the
//     session is outside of a transaction (PostgreSQL documentation, "Message Flow": an
//     extended query outside of a transaction block commits at Sync, so CommandComplete
//     alone proves nothing).
//   - RabbitMQ: the confirm of a publish.
//   - Kafka: a response without an error code.
//
// Only then are both sides closed.
//
// Package wire finds the steps of a foreign application and breaks one; this one breaks the statements
// that it is told, and stalls connections. Both take their sockets from package proxybase.
//
// It knows no TLS: to Postgres' clients it declines it, as a server without TLS does.
// It must not import system/.
package proxy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"mailproof/harness/proxybase"
)

// Protocol passes the messages of one connection until a side closes it: [Postgres],
// [RabbitMQ] or [Kafka].
type Protocol func(*session)

// Proxy stands between clients and one server or cluster.
type Proxy struct {
	// Spoiling lets the callers of [Proxy.Spoil] take turns: a connection is spoiled in one way at a time.
	Spoiling sync.Mutex

	protocol  Protocol
	listeners map[string]net.Listener // by the server behind it

	mu       sync.Mutex
	sessions map[*session]struct{}
	losses   []*Loss
	refusing bool
	open     chan struct{} // closed while nothing is stalled
	answers  bool          // only answers are stalled
	only     string        // only the databases whose name begins with it are stalled
	stalled  int
	failing  *FailedPartition
	closed   bool

	// Both kinds of [Proxy.BreakEach] may be in place: that of steps, and that of answers.
	cutting, losing atomic.Pointer[eachStep]

	slowness atomic.Pointer[Slowness]

	all sync.WaitGroup
}

// Start listens on a free port of loopback for each server, host:port.
func Start(protocol Protocol, servers ...string) (*Proxy, error) {
	p := &Proxy{protocol: protocol, listeners: map[string]net.Listener{}, sessions: map[*session]struct{}{}, open: make(chan struct{})}
	close(p.open)
	for _, server := range servers {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(fmt.Errorf("proxy of %s: %w", server, err), p.Close())
		}
		p.listeners[server] = l
		proxybase.Accept(l, &p.all, func(client net.Conn) { p.serve(client, server) })
	}
	return p, nil
}

// Addr returns the proxy's host and port for server, or false for an unknown server.
func (p *Proxy) Addr(server string) (string, bool) {
	l, ok := p.listeners[server]
	if !ok {
		return "", false
	}
	return l.Addr().String(), true
}

// Close ends the proxy and every connection through it.
func (p *Proxy) Close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	var errs []error
	for _, l := range p.listeners {
		errs = append(errs, l.Close())
	}
	p.Reset()
	p.all.Wait()
	return errors.Join(errs...)
}

func (p *Proxy) serve(client net.Conn, addr string) {
	p.mu.Lock()
	rejected := p.refusing || p.closed
	p.mu.Unlock()
	if rejected {
		proxybase.Reset(client)
		return
	}
	server, err := proxybase.Dial(context.Background(), addr)
	if err != nil {
		proxybase.Reset(client) // as the server itself would
		return
	}
	gone := make(chan struct{})
	s := &session{proxy: p, client: client, server: slowable{server, p, gone}, gone: gone}
	defer s.cut()
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return
	}
	p.sessions[s] = struct{}{}
	p.mu.Unlock()
	p.protocol(s)
	p.mu.Lock()
	delete(p.sessions, s)
	p.mu.Unlock()
}

// Refuse switches the rejection of new connections on or off. Open connections continue.
func (p *Proxy) Refuse(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusing = on
}

// Reset cuts every open connection and returns how many there were. What the
// server was doing for them it may or may not complete.
func (p *Proxy) Reset() int {
	p.mu.Lock()
	all := slices.Collect(maps.Keys(p.sessions))
	p.mu.Unlock()
	for _, s := range all {
		s.cut()
	}
	return len(all)
}

// Stall blocks both directions until it is called with false. Connections stay open, so neither
// side sees an error.
func (p *Proxy) Stall(on bool) { p.stall(on, false, "") }

// StallAnswers is Stall for what the server says. What clients say still arrives.
func (p *Proxy) StallAnswers(on bool) { p.stall(on, true, "") }

// StallDatabase is Stall(true) for the connections to those databases of Postgres whose name
// begins with prefix.
func (p *Proxy) StallDatabase(prefix string) { p.stall(true, false, prefix) }

func (p *Proxy) stall(on, answers bool, only string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answers, p.only = answers, only
	select {
	case <-p.open:
		if on {
			p.open = make(chan struct{})
		}
	default:
		if !on {
			close(p.open)
		}
	}
}

// Stalled is how many messages have had to wait so far.
func (p *Proxy) Stalled() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stalled
}

// gate returns a channel that is closed when a message may pass.
func (p *Proxy) gate(answer bool, database string) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answers && !answer || !strings.HasPrefix(database, p.only) {
		passing := make(chan struct{})
		close(passing)
		return passing
	}
	select {
	case <-p.open:
	default:
		p.stalled++
	}
	return p.open
}

// Order says which answers are to be lost.
type Order struct {
	// Statement is text that the statement holds, in any case; "COMMIT" matches
	// the end of a transaction. For Kafka it is a request, "Produce" or
	// "OffsetCommit"; for RabbitMQ it is [Confirm]. Required.
	Statement string
	// After is text that a statement of the same transaction must have held
	// before, for a COMMIT; "" is any transaction.
	After string
	// Tag that the answer must have, "UPDATE 1"; "" is any. An answer with
	// another one is passed on.
	Tag string
	// Count is the number of answers to lose. Every n means that only each n-th matching execution
	// loses one. For both, 0 means 1.
	Count, Every int
}

// Loss is an active [Order].
type Loss struct {
	order Order
	done  chan struct{}

	mu    sync.Mutex
	seen  int // executions that matched
	lost  int
	tags  map[string]int // what the server had answered
	armed int            // executions in progress whose answer shall be lost
}

func newLoss(o Order) *Loss {
	o.Count, o.Every = max(1, o.Count), max(1, o.Every)
	return &Loss{order: o, done: make(chan struct{}), tags: map[string]int{}}
}

// LoseAnswers gives an order; several may be active at once.
func (p *Proxy) LoseAnswers(o Order) *Loss {
	l := newLoss(o)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.losses = append(p.losses, l)
	return l
}

// Cancel ends an order; answers in progress still get lost.
func (p *Proxy) Cancel(l *Loss) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// Clone, because arm reads the slice without the lock.
	p.losses = slices.DeleteFunc(slices.Clone(p.losses), func(other *Loss) bool { return other == l })
}

// Done is closed when as many answers were lost as were ordered.
func (l *Loss) Done() <-chan struct{} { return l.done }

// Lost is how many answers were lost, and what the server had said in them:
// command tags, "COMMIT" or "UPDATE 1", with their number.
func (l *Loss) Lost() (n int, tags map[string]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lost, maps.Clone(l.tags)
}

// arm picks the order that an execution falls under, nil for none.
func (p *Proxy) arm(statement string, before []string) *Loss {
	p.mu.Lock()
	losses := p.losses
	p.mu.Unlock()
	for _, l := range losses {
		if l.order.matches(statement, before) && l.take() {
			return l
		}
	}
	return nil
}

func (o Order) matches(statement string, before []string) bool {
	return holds(statement, o.Statement) &&
		(o.After == "" || slices.ContainsFunc(before, func(b string) bool { return holds(b, o.After) }))
}

// counts reports whether an answer with this tag may be lost. ROLLBACK and an empty tag mean
// that nothing was committed.
func (o Order) counts(tag string) bool {
	return tag != "" && tag != "ROLLBACK" && (o.Tag == "" || o.Tag == tag)
}

func holds(statement, text string) bool {
	return strings.Contains(strings.ToLower(statement), strings.ToLower(text))
}

// take counts an execution and reports whether its answer shall be lost.
func (l *Loss) take() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost+l.armed >= l.order.Count {
		return false
	}
	if l.seen++; l.seen%l.order.Every != 0 {
		return false
	}
	l.armed++
	return true
}

// settle says what became of an execution that was taken.
func (l *Loss) settle(lost bool, tag string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.armed--
	if !lost {
		return
	}
	l.lost++
	l.tags[tag]++
	if l.lost == l.order.Count {
		close(l.done)
	}
}

// Await waits until the order is carried out.
func (l *Loss) Await(ctx context.Context) error {
	select {
	case <-l.done:
		return nil
	case <-ctx.Done():
		n, _ := l.Lost()
		return fmt.Errorf("%d of %d responses to %q were lost: %w", n, l.order.Count, l.order.Statement, ctx.Err())
	}
}
