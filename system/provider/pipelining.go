package provider

import (
	"context"
	"fmt"
	"sync"

	"mailproof/system/contract/address"
	"mailproof/system/platform/plaintext"
)

// With PIPELINING, the envelope of an email may follow the final dot of the one before it, without waiting for that reply
// (RFC 2920 3.1). An email then takes one round trip. Its body still waits for its own 354, and for its own check.

// smallBody is up to which size a body leaves together with its dot. It fits the socket's empty buffer, so the dot follows
// the check at once.
const smallBody = 16 << 10

// Pipeliner is a connection that can begin an email while it still sends another.
type Pipeliner interface {
	// Announce may be called during Send. It lets the envelope of m follow that email's final dot, and returns the sender
	// for m. That sender must wait until the other Send has returned, and must be closed before a third email is sent. If it
	// is closed unused, the server gets no body, and the other email still gets its reply.
	Announce(m Message) EmailSender
}

// pipeline is what the two emails of one connection know of each other. mu also guards the fields of an [announcement].
type pipeline struct {
	mu       sync.Mutex
	next     *announcement // its envelope has not left
	begun    *announcement // its envelope has left behind a dot, whose reply is due
	awaiting *session      // it has written a small email with its dot, and waits for the reply
}

// announcement is an email whose envelope may leave before its Send.
type announcement struct {
	connected
	m        Message
	envelope []byte   // once it has left
	on       *session // that has the envelope, until Send takes it over
	isClosed bool
}

func (c connected) Announce(m Message) EmailSender {
	m.To = address.Trim(m.To)
	if !plaintext.IsASCII([]byte(m.From+m.To)) || checkMessage(m) != nil { // its envelope depends on the session, or it has none
		return unannounced{c}
	}
	a := &announcement{connected: c, m: m}
	if on, envelope := c.place.pipeline.announce(a); envelope != nil {
		on.writeEnvelope(envelope)
	}
	return a
}

// unannounced sends over a connection that it does not own.
type unannounced struct{ EmailSender }

func (unannounced) Close() error { return nil }

func (a *announcement) Send(ctx context.Context, m Message, beforeCommit func() error) (string, error) {
	a.place.pipeline.end(a)
	return a.connected.Send(ctx, m, beforeCommit)
}

// Close ends a session that has the unused envelope, because only a dot could end that transaction. While the reply to the
// email before is due, [pipeline.park] does that instead.
func (a *announcement) Close() error {
	if c := a.place.pipeline.end(a); c != nil && a.place.idle.CompareAndSwap(c, nil) {
		c.closeHard()
		c.endedIdle()
	}
	return nil
}

// announce returns the envelope, if the caller must write it now.
func (p *pipeline) announce(a *announcement) (on *session, envelope []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = a
	if p.awaiting == nil {
		return nil, nil
	}
	return p.awaiting, p.begin(p.awaiting)
}

// end keeps an envelope from leaving. If it has left, end returns its session, once.
func (p *pipeline) end(a *announcement) *session {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == a {
		p.next = nil
	}
	on := a.on
	a.on, a.isClosed = nil, true
	return on
}

// withDot returns the envelope that goes together with a final dot, or nil.
func (p *pipeline) withDot(c *session) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.begin(c)
}

// afterDot lets an announcement write its own envelope from now on. It returns that of one which came during the write.
func (p *pipeline) afterDot(c *session) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaiting = c
	return p.begin(c)
}

// begin returns the next email's envelope for the caller to write, or nil. The caller holds p.mu.
func (p *pipeline) begin(c *session) []byte {
	a := p.next
	if a == nil || p.begun != nil {
		return nil
	}
	p.next, p.begun = nil, a
	a.on = c
	a.envelope = c.envelope(a.m)
	return a.envelope
}

// park ends an email's part, and reports whether the next email has begun on its session. The session then waits in its
// slot for that email, without a watch, because replies are due. It is closed if that email must not follow.
func (p *pipeline) park(place *slot, c *session) (hasBegun bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.begun
	p.begun, p.awaiting = nil, nil
	switch {
	case a == nil:
		return false
	case c.broken, !c.accepted, a.isClosed:
		c.closeHard()
	default:
		c.conn.early = a.envelope
		c.quiet, c.stale = nil, false
		c.expiry.Reset(c.cfg.IdleLimit)
		place.idle.Store(c)
	}
	return true
}

func (c *session) pipelines() bool {
	isOffered, _ := c.client.Extension("PIPELINING")
	return isOffered && c.cfg.Pipelining
}

// envelope returns the commands that go-smtp will write for an email with ASCII addresses.
func (c *session) envelope(m Message) []byte {
	out := []byte("MAIL FROM:<" + m.From + ">")
	if ok, _ := c.client.Extension("8BITMIME"); ok {
		out = append(out, " BODY=8BITMIME"...)
	}
	if ok, _ := c.client.Extension("SIZE"); ok {
		out = fmt.Appendf(out, " SIZE=%d", len(m.Bytes))
	}
	return append(out, "\r\n"+recipientAndData(m.To)...)
}

func recipientAndData(to string) string { return "RCPT TO:<" + to + ">\r\nDATA\r\n" }

// writeEnd writes what is left of an email, its final dot, and the next email's envelope if that is announced. An error
// means that the server cannot have the dot.
func (c *session) writeEnd(rest []byte) error {
	if err := c.conn.writeDot(rest, c.pipeline.withDot(c)); err != nil {
		return err
	}
	if rest == nil { // a large body may still fill the socket's buffer, and an announcement must not wait for that
		return nil
	}
	if envelope := c.pipeline.afterDot(c); envelope != nil {
		c.writeEnvelope(envelope)
	}
	return nil
}

// writeEnvelope may run while another goroutine reads a reply. Its email finds a broken connection when it reads its own.
func (c *session) writeEnvelope(envelope []byte) { _, _ = c.conn.Conn.Write(envelope) }
