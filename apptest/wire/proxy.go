package wire

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"mailproof/apptest/joblog"
	"mailproof/harness/proxybase"
)

// reader follows one connection. Each method handles the next message of its side, and returns an
// error to end that direction.
type reader interface {
	request() error
	reply() error
}

var readers = map[Protocol]func(*session) reader{
	Postgres: newPostgres,
	MySQL:    newMySQL,
	Redis:    newRedis,
	RabbitMQ: newRabbitMQ,
	Kafka:    newKafka,
	Other:    func(s *session) reader { return other{s} },
}

type other struct{ *session }

func (o other) request() error {
	return o.giveUp("the protocol of " + o.proxy.config.Server + " is none that it knows")
}
func (o other) reply() error { return o.request() }

// Config says what a proxy stands before.
type Config struct {
	Protocol Protocol
	Server   string // host:port
	// Dial connects to a server whose address may change. With it, Server is only a name.
	Dial func(context.Context) (net.Conn, error)
	// KeepBrokers leaves the addresses that Kafka gives for its brokers as they are.
	KeepBrokers bool
	// Listener takes the clients' connections, and is closed with the proxy. Nil means a free port
	// of loopback.
	Listener net.Listener
	Hooks    Hooks
	// Jobs learns what happens to the jobs in the server's queues. It may be nil.
	Jobs *joblog.Log
}

// Proxy stands between clients and one server.
type Proxy struct {
	config         Config
	conns, steps   atomic.Uint64
	scripts        scripts
	earlyTakes     earlyTakes
	plainQueues    sync.Map // of RabbitMQ: declared without a dead-letter exchange
	served, delays sync.Map // by queue: that workers take its jobs, and its TTL
	ctx            context.Context
	stop           context.CancelFunc
	all            sync.WaitGroup

	mu        sync.Mutex
	reachable context.Context // ends when the server becomes unreachable
	cutAll    context.CancelFunc
}

// Start listens. The server need not run yet.
func Start(c Config) (*Proxy, error) {
	if readers[c.Protocol] == nil {
		return nil, fmt.Errorf("proxy of %s: unknown protocol %q", c.Server, c.Protocol)
	}
	if _, _, err := net.SplitHostPort(c.Server); err != nil {
		return nil, fmt.Errorf("proxy of %s: %w", c.Protocol, err)
	}
	if c.Listener == nil {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("proxy of %s: %w", c.Protocol, err)
		}
		c.Listener = l
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context) (net.Conn, error) { return proxybase.Dial(ctx, c.Server) }
	}
	p := &Proxy{config: c}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.reachable, p.cutAll = context.WithCancel(p.ctx)
	proxybase.Accept(c.Listener, &p.all, p.serve)
	return p, nil
}

// Addr is the host and port for clients.
func (p *Proxy) Addr() string { return p.config.Listener.Addr().String() }

// Unreachable(true) cuts every connection, and resets each new one until Unreachable(false).
// A hook may call it.
func (p *Proxy) Unreachable(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if on {
		p.cutAll()
	} else if p.reachable.Err() != nil {
		p.reachable, p.cutAll = context.WithCancel(p.ctx)
	}
}

// Close cuts every connection and waits for the hooks to return.
func (p *Proxy) Close() error {
	p.stop()
	err := p.config.Listener.Close()
	p.all.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (p *Proxy) serve(client net.Conn) {
	p.mu.Lock()
	ctx, cut := context.WithCancel(p.reachable)
	p.mu.Unlock()
	defer cut()
	server, err := p.config.Dial(ctx)
	if err != nil {
		proxybase.Reset(client)
		return
	}
	s := &session{
		proxy: p, hooks: p.config.Hooks, ctx: ctx, cut: cut, client: client, server: server,
		conn: Conn{ID: p.conns.Add(1), Client: proxybase.AddrPort(client.RemoteAddr()), Proxy: proxybase.AddrPort(client.LocalAddr())},
		up:   newPipe(client, server), down: newPipe(server, client),
		open: map[uint64]*Step{}, told: map[string]bool{},
	}
	if s.hooks.Opened != nil {
		s.hooks.Opened(s.conn)
	}
	s.run(readers[p.config.Protocol](s))
}
