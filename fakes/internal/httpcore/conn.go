package httpcore

import (
	"crypto/tls"
	"net"
	"sync"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

// conn is one connection, for the ledger's sessions and for faults that need
// the socket.
type conn struct {
	*socket.Conn
	srv  *Server
	id   int64
	from int64
	tls  *tls.Conn // nil on a port without TLS

	handshake sync.Once

	mu       sync.Mutex
	client   string
	last     string // the last request: "POST /emails"
	requests int
	faults   []script.Fault // outside of any email
	closed   bool
}

// request notes that one more was read and returns its number.
func (c *conn) request(client, line string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.client, c.last = client, line
	c.requests++
	return c.requests
}

func (c *conn) note(s script.Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.faults) < ledger.MaxFaults {
		c.faults = append(c.faults, s)
	}
}

// Close is called by net/http, or by a fault.
func (c *conn) Close() error { return c.close(true) }

func (c *conn) close(orderly bool) error {
	c.mu.Lock()
	was := c.closed
	c.closed = true
	s := ledger.Session{ID: c.id, Client: c.client, From: c.from, Last: c.last, Mails: c.requests, TLS: c.tls != nil}
	for _, st := range c.faults {
		s.Fault, s.Rules = joined(s.Fault, st.Action.Name()), append(s.Rules, st.Rule)
	}
	c.mu.Unlock()
	if !was {
		// Record the session first, so a client that sees the close finds it in the ledger.
		c.srv.leave(c)
		s.To = c.srv.Fake.Now()
		c.srv.Ledger.AddSession(s)
		c.tell(ledger.LineClosed, "")
	}
	if c.tls != nil && orderly && !was {
		return c.tls.Close()
	}
	if orderly {
		_ = c.CloseWrite() // with an unread body, Close alone would send a reset
	}
	return c.Conn.Close()
}

// kill closes from this end: with a FIN, or with a reset.
func (c *conn) kill(reset bool) {
	if reset {
		_ = c.SetLinger(0)
	}
	_ = c.close(!reset)
}

func joined(list, more string) string {
	if list == "" {
		return more
	}
	return list + "," + more
}

// acceptor is the listener that net/http sees: rules of stage connect apply
// before it.
type acceptor struct {
	*socket.Listener
	s     *Server
	ready chan *conn
}

func (a acceptor) Accept() (net.Conn, error) {
	select {
	case c := <-a.ready:
		return c, nil
	case <-a.s.done:
		return nil, net.ErrClosed
	}
}

// run takes connections off a listener until it is closed. With a configuration they speak TLS.
func (a acceptor) run(l *socket.Listener, config *tls.Config) {
	for {
		nc, err := l.Accept()
		if err != nil {
			return
		}
		c := &conn{Conn: nc.(*socket.Conn), srv: a.s, from: a.s.Fake.Now()}
		if config != nil {
			c.tls = tls.Server(c.Conn, config)
		}
		if !a.s.enter(c) {
			_ = nc.Close()
			continue
		}
		c.tell(ledger.LineOpened, c.RemoteAddr().String())
		a.admit(c)
	}
}

// admit hands the connection on, in a goroutine of its own if a rule may make
// it wait.
func (a acceptor) admit(c *conn) {
	if a.s.Engine.Quiet() {
		a.pass(c)
		return
	}
	if !a.s.begin() {
		_ = c.Close()
		return
	}
	go func() {
		defer a.s.running.Done()
		x := &Call{s: a.s, conn: c}
		if !x.At(StageConnect).gone {
			a.pass(c)
		}
	}()
}

func (a acceptor) pass(c *conn) {
	select {
	case a.ready <- c:
	case <-a.s.done:
		_ = c.Close()
	}
}
