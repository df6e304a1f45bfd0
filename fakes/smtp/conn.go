package smtp

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

// conn stands between go-smtp and the socket. go-smtp's goroutine reads and
// writes it; during BDAT a second one runs the session's Data, while the first
// waits.
type conn struct {
	srv     *Server
	tcp     *socket.Conn
	rw      net.Conn // the socket, or TLS over it
	id      int64
	crowded bool // one connection too many

	admitted atomic.Bool // it counts towards the limit of connections

	tlsFirst  bool         // TLS begins with the first byte
	handshake atomic.Int32 // a handshakeState
	heard     atomic.Bool  // the client has sent something in a handshake
	closedTLS atomic.Bool  // the client has ended its side of TLS

	br      *bufio.Reader
	lineBuf []byte // the rest of the command line that go-smtp has not read yet
	mode    mode
	eod     eodScanner
	chunk   int64 // bytes left of a BDAT chunk
	read    int64 // bytes of the running body
	began   time.Time

	bodyFaults []script.Fault // of stage body, not yet due
	bodyAt     int64          // due once so many bytes were read
	tarpit     time.Duration  // between two chunks of the body
	lastChunk  bool
	chunks     chunking

	lasting lastingFaults

	verb       string // the command that is being answered; "" is the greeting
	greeted    bool
	client     string // EHLO name
	sender     string // of the latest MAIL, if [normalizeMail] has taken it out
	secured    bool
	introduced bool // by EHLO or HELO, since the greeting or STARTTLS
	loggedIn   bool
	resetting  bool // go-smtp gets a RSET that the client has not sent, and its reply is dropped
	inAuth     bool // the next line answers a 334
	mails      int  // MAIL commands so far
	errs       int
	refused    string // the first error reply before any email

	readDeadline time.Time
	waited       bool // since the last answer: the client may be gone

	out        []byte // whole answers that wait for the next one
	reply      []byte // lines of the answer collected so far
	mods       []script.Action
	peerClosed bool // the client ended the session
	closeAfter bool // close once the answer is written

	mu         sync.Mutex
	session    *session
	pending    []*rowEnd      // rows that the next answer ends
	faults     []script.Fault // at stages that belong to no email
	tlsFailure string         // why the handshake failed
	dead       bool           // the socket is closed
	since      int64
}

func newConn(s *Server, nc *socket.Conn) *conn {
	br := readers.Get().(*bufio.Reader)
	br.Reset(nc)
	return &conn{srv: s, tcp: nc, rw: nc, br: br, since: s.Now()}
}

func (c *conn) LocalAddr() net.Addr  { return c.tcp.LocalAddr() }
func (c *conn) RemoteAddr() net.Addr { return c.tcp.RemoteAddr() }

// go-smtp's own deadlines are not used: the ones here are finer.
func (c *conn) SetDeadline(time.Time) error      { return nil }
func (c *conn) SetReadDeadline(time.Time) error  { return nil }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

// Read gives go-smtp one command line at a time, or bytes of a body.
func (c *conn) Read(p []byte) (int, error) {
	if err := c.goneErr(); err != nil {
		return 0, err
	}
	if len(c.lineBuf) > 0 {
		return c.readRest(p), nil
	}
	switch c.mode {
	case modeData:
		return c.readData(p)
	case modeChunk:
		return c.readChunk(p)
	}
	line, err := c.nextCommand()
	if err != nil {
		c.peerClosed = errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		return 0, err
	}
	if c.mode == modeChunk && c.chunk == 0 {
		c.mode = modeCommand
	}
	c.lineBuf = line
	return c.readRest(p), nil
}

func (c *conn) readRest(p []byte) int {
	n := copy(p, c.lineBuf)
	c.lineBuf = c.lineBuf[n:]
	return n
}

// Close is called by go-smtp when the session is over.
func (c *conn) Close() error {
	if c.goneErr() == nil {
		_ = c.flush() // the answer to QUIT, when more was sent behind it
		c.endTLS()
	}
	c.kill(false)
	if c.srv.leave(c) {
		c.srv.engine.EndEmail(c.id) // one that went on after another goroutine had closed the socket
		ended := c.record()
		c.srv.ledger.AddSession(ended)
		if tell := c.srv.opt.OnTLSFailure; tell != nil && ended.TLSFailure != "" {
			tell(ended.TLSFailure)
		}
		// Nobody reads any more: Read and Write look first whether the socket is
		// closed, and go-smtp calls Close from the goroutine that reads.
		c.br.Reset(nil)
		readers.Put(c.br)
		c.br = nil
	}
	return nil
}

// Write takes go-smtp's answers, line by line, and sends each when it is whole.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.goneErr(); err != nil {
		return 0, err
	}
	if c.resetting {
		c.resetting, c.chunks = false, noChunk
		return len(p), nil
	}
	c.reply = append(c.reply, p...)
	if len(p) > 3 && p[3] == '-' {
		return len(p), nil
	}
	whole := c.reply
	c.reply = c.reply[:0]
	if !c.greeted {
		return len(p), c.greet(whole)
	}
	c.loggedIn = c.loggedIn || c.verb == "AUTH" && whole[0] == '2'
	if c.verb == "EHLO" || c.verb == "HELO" {
		c.introduced = c.introduced || whole[0] == '2'
		whole = c.capabilities(whole)
	}
	if c.verb == "MAIL" && whole[0] == '2' { // go-smtp repeats the sender, which normalizeMail has taken out
		whole = bytes.Replace(whole, []byte("<>"), []byte("<"+c.sender+">"), 1)
	}
	if err := c.send(whole); err != nil {
		return 0, err
	}
	c.afterReply(whole)
	return len(p), nil
}

// greet asks the rules of the connection before the greeting leaves.
func (c *conn) greet(greeting []byte) error {
	c.greeted = true
	c.tell(ledger.LineOpened, c.tcp.RemoteAddr().String())
	if err := c.enforceLimit(); err != nil {
		return err
	}
	if c.tlsFirst {
		if err := c.secure(); err != nil {
			return err
		}
	}
	if c.crowded {
		c.note(c.event(StageConnect), script.Fault{Rule: RuleConnections, Action: Action{Kind: Reply, Stage: StageConnect, Code: 421}})
		c.closeAfter = true
		return c.answer(reply{421, "4.7.0", "Too many connections, try again later"})
	}
	out := c.at(c.event(StageConnect))
	switch {
	case out.gone:
		return net.ErrClosed
	case out.answer != nil:
		// RFC 5321 3.1 lets a server that greeted with 554 wait for QUIT; this
		// one closes, as most do.
		c.closeAfter = true
		return c.answer(*out.answer)
	}
	return c.send(greeting)
}

// enforceLimit resets or delays a connection above the limit, before any TLS handshake. It leaves
// c.crowded set if the connection is to get a 421.
func (c *conn) enforceLimit() error {
	if !c.crowded || c.srv.opt.OverLimit == overLimit421 {
		return nil
	}
	c.crowded = false
	if c.srv.opt.OverLimit == overLimitReset {
		c.note(c.event(StageConnect), script.Fault{Rule: RuleConnections, Action: Action{Kind: script.Reset, Stage: StageConnect}})
		c.kill(true)
		return net.ErrClosed
	}
	c.note(c.event(StageConnect), script.Fault{Rule: RuleConnections, Action: Action{Kind: script.Delay, Stage: StageConnect}})
	for !c.admitted.Load() {
		if c.peerGone() || c.hungUp() || !c.wait(20*time.Millisecond) {
			c.kill(false)
			return net.ErrClosed
		}
	}
	return nil
}

// capabilities adds STARTTLS to the answer to EHLO, which go-smtp does not
// know to be on offer.
func (c *conn) capabilities(whole []byte) []byte {
	if c.verb != "EHLO" || !c.offersTLS() || !bytes.HasPrefix(whole, []byte("250-")) {
		return whole
	}
	first := bytes.IndexByte(whole, '\n') + 1
	out := append([]byte(nil), whole[:first]...)
	out = append(out, "250-STARTTLS\r\n"...)
	return append(out, whole[first:]...)
}

// afterReply follows what go-smtp's answer means for the next bytes.
func (c *conn) afterReply(whole []byte) {
	switch {
	case bytes.HasPrefix(whole, []byte("354")):
		c.mode = modeData
		if tx := c.tx(); tx != nil {
			tx.update(func(a *Attempt) { a.Stage = string(StageData) })
		}
	case whole[0] == '2' && (c.verb == "RSET" || c.verb == "EHLO" || c.verb == "HELO"):
		c.chunks = noChunk // also if go-smtp had no session to reset
	case bytes.HasPrefix(whole, []byte("334")):
		c.inAuth = true
	}
}
