package smtp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

// conn stands between go-smtp and the socket. It gives go-smtp one command at a time, and sees each answer whole before
// it is sent. go-smtp's goroutine reads and writes it; during BDAT a second one runs the session's Data, while the
// first waits.
type conn struct {
	srv   *Server
	place place // within the limit of connections

	// Each of these parts uses only parts above it.
	peer      peer
	sequence  sequence
	dialogue  dialogue
	recorder  recorder
	link      link
	handshake handshake
	faults    injector
	replies   replyWriter
	body      bodyReader
	commands  commandReader

	line       []byte // the rest of the line that go-smtp is reading
	reply      []byte // the lines of the answer that go-smtp is writing
	greeted    bool
	peerClosed bool // the client ended the session
}

func newConn(s *Server, tcp *socket.Conn, implicitTLS bool) *conn {
	opt := &s.opt
	now := s.Now
	c := &conn{srv: s}
	c.peer = peer{addr: tcp.RemoteAddr(), since: now()}
	c.sequence = sequence{opt: opt}
	c.dialogue = dialogue{onLine: opt.OnLine, now: now, peer: &c.peer}
	c.recorder = recorder{ledger: s.ledger, engine: s.engine, now: now, peer: &c.peer}
	c.link = link{tcp: tcp, stream: tcp, in: pooledReader(tcp), idleTimeout: opt.IdleTimeout, beforeClose: c.closing}
	c.handshake = handshake{opt: opt, failures: &s.failedHandshakes, now: now, peer: &c.peer, link: &c.link, implicit: implicitTLS}
	c.faults = injector{
		opt: opt, engine: s.engine, holds: s.holds, pauses: s.pauses, now: now,
		peer: &c.peer, recorder: &c.recorder, link: &c.link,
	}
	c.replies = replyWriter{now: now, dialogue: &c.dialogue, recorder: &c.recorder, link: &c.link, faults: &c.faults}
	c.body = bodyReader{opt: opt, recorder: &c.recorder, link: &c.link, faults: &c.faults, replies: &c.replies}
	c.commands = commandReader{
		peer: &c.peer, sequence: &c.sequence, dialogue: &c.dialogue, recorder: &c.recorder, link: &c.link,
		handshake: &c.handshake, faults: &c.faults, replies: &c.replies, body: &c.body,
	}
	return c
}

func (c *conn) LocalAddr() net.Addr  { return c.link.tcp.LocalAddr() }
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

// go-smtp's own deadlines are not used: those of [link] are finer.
func (c *conn) SetDeadline(time.Time) error      { return nil }
func (c *conn) SetReadDeadline(time.Time) error  { return nil }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

// Read gives go-smtp one line at a time, or the bytes of a BDAT.
func (c *conn) Read(p []byte) (int, error) {
	if err := c.link.err(); err != nil {
		return 0, err
	}
	if len(c.line) == 0 {
		if c.body.inChunk() {
			return c.body.readChunk(p)
		}
		line, err := c.nextLine()
		if err != nil {
			return 0, err
		}
		c.line = line
	}
	n := copy(p, c.line)
	c.line = c.line[n:]
	return n, nil
}

var endOfData = []byte(".\r\n")

// nextLine returns a command, or the final dot of DATA. The session reads the body, so go-smtp sees an empty one.
func (c *conn) nextLine() ([]byte, error) {
	if c.body.inData() {
		return endOfData, c.body.finishData()
	}
	line, err := c.commands.next()
	if err != nil {
		c.peerClosed = errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	}
	return line, err
}

// Write takes go-smtp's answers, line by line, and sends each when it is whole.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.link.err(); err != nil {
		return 0, err
	}
	if c.sequence.resetting {
		c.sequence.resetDone()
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
	if whole[0] == '2' {
		c.sequence.accepted()
		whole = c.completed(whole)
	}
	if err := c.replies.send(whole); err != nil {
		return 0, err
	}
	c.sequence.answered(whole)
	if bytes.HasPrefix(whole, []byte("354")) {
		c.body.expectData()
	}
	return len(p), nil
}

// completed adds to a positive answer what go-smtp does not know: that STARTTLS is on offer, and the sender that
// [normalizeMail] has taken out.
func (c *conn) completed(whole []byte) []byte {
	switch {
	case c.sequence.verb == "EHLO" && c.handshake.offered() && bytes.HasPrefix(whole, []byte("250-")):
		first := bytes.IndexByte(whole, '\n') + 1
		return slices.Concat(whole[:first], []byte("250-STARTTLS\r\n"), whole[first:])
	case c.sequence.verb == "MAIL":
		return bytes.Replace(whole, []byte("<>"), []byte("<"+c.sequence.sender+">"), 1)
	}
	return whole
}

// greet asks the rules of the connection before the greeting leaves.
func (c *conn) greet(greeting []byte) error {
	c.greeted = true
	c.dialogue.tell(ledger.LineOpened, c.peer.addr.String())
	if err := c.enforceLimit(); err != nil {
		return err
	}
	if c.handshake.implicit {
		if err := c.handshake.run(); err != nil {
			return err
		}
	}
	if c.place.overLimit && c.srv.opt.OverLimit == overLimit421 {
		c.noteOverLimit(Reply)
		return c.replies.answerLast(reply{421, "4.7.0", "Too many connections, try again later"})
	}
	out := c.faults.at(c.peer.event(StageConnect))
	switch {
	case out.gone:
		return net.ErrClosed
	case out.answer != nil:
		// RFC 5321 3.1 lets a server that greeted with 554 wait for QUIT; this
		// one closes, as most do.
		return c.replies.answerLast(*out.answer)
	}
	return c.replies.send(greeting)
}

// enforceLimit resets or delays a connection above the limit, before any TLS handshake. A 421 must follow the handshake.
func (c *conn) enforceLimit() error {
	if !c.place.overLimit || c.srv.opt.OverLimit == overLimit421 {
		return nil
	}
	if c.srv.opt.OverLimit == overLimitReset {
		c.noteOverLimit(script.Reset)
		c.link.reset()
		return net.ErrClosed
	}
	c.noteOverLimit(script.Delay)
	for !c.place.admitted.Load() {
		if c.link.peerGone() || c.link.hungUp() || !c.faults.wait(20*time.Millisecond) {
			c.link.drop()
			return net.ErrClosed
		}
	}
	return nil
}

func (c *conn) noteOverLimit(kind script.Kind) {
	action := Action{Kind: kind, Stage: StageConnect}
	if kind == Reply {
		action.Code = 421
	}
	c.recorder.note(c.peer.event(StageConnect), script.Fault{Rule: RuleConnections, Action: action})
}

// closing runs before the socket is closed, so a client that sees the close finds its rows finished.
func (c *conn) closing(peerGone bool) {
	c.recorder.finishAll(peerGone)
	c.dialogue.tellClosed(peerGone)
}

// Close is called by go-smtp when the session is over.
func (c *conn) Close() error {
	if c.link.err() == nil {
		_ = c.link.flush() // the answer to QUIT, when more was sent behind it
		if !c.recorder.hasFaults() {
			c.handshake.failIfAbandoned()
		}
		c.link.endTLS()
	}
	c.link.drop()
	if !c.srv.leave(c) {
		return nil
	}
	c.srv.engine.EndEmail(c.peer.session) // one that went on after another goroutine had closed the socket
	ended := c.recorder.session()
	ended.Last = c.sequence.verb
	ended.TLS = c.link.secured.Load()
	ended.TLSFailure = c.handshake.failure
	ended.PeerClosed = c.peerClosed
	c.srv.ledger.AddSession(ended)
	if tell := c.srv.opt.OnTLSFailure; tell != nil && ended.TLSFailure != "" {
		tell(ended.TLSFailure)
	}
	// Nobody reads any more: Read and Write look first whether the socket is
	// closed, and go-smtp calls Close from the goroutine that reads.
	c.link.release()
	return nil
}
