package smtp

import (
	"errors"
	"io"
	"math"
	"net"
	"os"
	"time"

	gosmtp "github.com/emersion/go-smtp"
)

// mode says what the bytes from the client are.
type mode uint8

const (
	modeCommand mode = iota
	modeData         // a body up to <CRLF>.<CRLF>
	modeChunk        // the bytes of a BDAT
)

// readData discards what the session has left unread of a body.
func (c *conn) readData(p []byte) (int, error) {
	if _, err := io.Copy(io.Discard, &dataBody{c, math.MaxInt64}); err != nil {
		return 0, err
	}
	return c.readRest(p), nil
}

// dataBody reads the body of a DATA command without go-smtp, which would scan each byte a second
// time. go-smtp sees an empty body.
type dataBody struct {
	c    *conn
	left int64 // of Options.MaxMessageBytes
}

func (d *dataBody) Read(p []byte) (int, error) {
	c := d.c
	for {
		b, err := c.peekBody(len(p) - 1)
		if err != nil {
			return 0, unexpected(err)
		}
		out, in, end := c.eod.unstuff(p, b)
		if end {
			if err := c.injectInBody(true); err != nil {
				return 0, err
			}
			c.mode, c.lineBuf = modeCommand, endOfData
		}
		_, _ = c.br.Discard(in)
		c.read += int64(in)
		d.left -= int64(out)
		switch {
		case d.left < 0 && end:
			return 0, gosmtp.ErrDataTooLarge
		case d.left < 0:
			continue // discard the rest
		case end:
			return out, io.EOF
		case out > 0:
			return out, nil
		}
	}
}

var endOfData = []byte(".\r\n")

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (c *conn) readChunk(p []byte) (int, error) {
	b, err := c.peekBody(int(min(int64(len(p)), c.chunk)))
	if err != nil {
		return 0, err
	}
	if c.chunk -= int64(len(b)); c.chunk == 0 {
		if err := c.injectInBody(c.lastChunk); err != nil {
			return 0, err
		}
		c.mode = modeCommand
	}
	return c.take(p, b), nil
}

func (c *conn) take(p, b []byte) int {
	n := copy(p, b)
	_, _ = c.br.Discard(n)
	c.read += int64(n)
	return n
}

// errEndless ends a body that does not end.
var errEndless = errors.New("body exceeds every bound")

// peekBody returns at most limit buffered bytes of a body, at least one. The
// rules of stage body apply here.
func (c *conn) peekBody(limit int) ([]byte, error) {
	if c.read > 2*c.srv.opt.MaxMessageBytes+1<<20 {
		c.farewell(reply{552, "5.3.4", "Message exceeds every bound, closing"})
		return nil, errEndless
	}
	if c.tarpit > 0 && c.read > 0 && !c.wait(c.tarpit) {
		c.kill(false)
		return nil, net.ErrClosed
	}
	if err := c.awaitBody(); err != nil {
		return nil, err
	}
	if c.read == 0 {
		c.beginBody()
	}
	if err := c.injectInBody(false); err != nil {
		return nil, err
	}
	if c.tarpit > 0 {
		limit = min(limit, tarpitChunk)
	}
	if c.bodyFaults != nil {
		limit = int(min(int64(limit), c.bodyAt-c.read))
	}
	return c.br.Peek(min(limit, c.br.Buffered()))
}

// tarpitChunk is how many bytes a tarpit reads between two waits.
const tarpitChunk = 128

// awaitBody waits for at least one byte of a body.
func (c *conn) awaitBody() error {
	if c.br.Buffered() > 0 {
		return nil
	}
	if err := c.flush(); err != nil {
		return err
	}
	deadline := time.Now().Add(c.srv.opt.IdleTimeout)
	if whole := c.began.Add(c.srv.opt.MailTimeout); whole.Before(deadline) {
		deadline = whole
	}
	c.readBy(deadline)
	c.tcp.Waiting(c.began)
	_, err := c.br.Peek(1)
	c.tcp.Waiting(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		// What would follow is the rest of the body: it must not be read as
		// commands.
		if tx := c.tx(); tx != nil {
			c.endRows(tx)
		}
		c.farewell(reply{421, "4.4.2", "Timeout inside the email, closing"})
		return net.ErrClosed
	}
	if err != nil {
		c.mode = modeCommand
	}
	return err
}

// beginBody asks the rules of the body, once for each email; they apply when
// their number of bytes has been read.
func (c *conn) beginBody() {
	tx := c.tx()
	c.bodyFaults, c.bodyAt, c.tarpit = nil, 0, 0
	if tx == nil {
		return
	}
	tx.update(func(a *Attempt) { a.Stage = string(StageBody) })
	if c.srv.engine.QuietFor(tx.rcpts...) {
		return
	}
	c.bodyFaults = c.srv.engine.Decide(c.txEvent(tx, StageBody))
	for _, st := range c.bodyFaults {
		c.bodyAt = max(c.bodyAt, st.Action.Bytes)
	}
}

// injectInBody injects the faults of stage body once enough of the body was read, or all of it.
func (c *conn) injectInBody(end bool) error {
	if c.bodyFaults == nil || (c.read < c.bodyAt && !end) {
		return nil
	}
	faults := c.bodyFaults
	c.bodyFaults = nil
	if tx := c.tx(); tx != nil && c.injectAll(c.txEvent(tx, StageBody), faults).gone {
		return net.ErrClosed
	}
	return nil
}
