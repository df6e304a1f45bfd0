package provider

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
)

const (
	maxLine  = 4096     // RFC 5321 4.5.3.1.5 says 512; servers write more
	maxText  = 1900     // of a line that go-smtp gets: it rejects 2,000 characters
	maxReply = 64 << 10 // all lines of one reply
)

// conn gives go-smtp one whole reply line at a time. Without it, go-smtp accepts
// a reply that broke off and a reply that came before its command; it rejects a
// code without text, which RFC 5321 4.2 allows, and a long line; it waits for the
// end of a reply whose lines have different codes; and it knows the keywords of
// EHLO in capitals only, against RFC 5321 4.1.1.1.
type conn struct {
	net.Conn // TCP, or TLS over it
	r        *bufio.Reader
	line     []byte // not yet read by go-smtp
	code     string // of the reply that is being read
	size     int    // of that reply
	ehlo     bool   // that reply answers EHLO
	unsent   bool   // the end of the last write did not leave this process
	ahead    []byte // commands to send together with the next write (pipelining)
	early    []byte // commands that are sent already: when go-smtp writes them, nothing is sent
}

// newConn returns a conn whose first reply is greeting, if that is not empty.
func newConn(c net.Conn, greeting string) *conn {
	return &conn{Conn: c, r: bufio.NewReaderSize(io.MultiReader(strings.NewReader(greeting), c), maxLine)}
}

func (c *conn) Read(p []byte) (int, error) {
	if len(c.line) == 0 {
		if err := c.readLine(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.line)
	c.line = c.line[n:]
	return n, nil
}

func (c *conn) readLine() error {
	line, err := c.r.ReadSlice('\n')
	if errors.Is(err, io.EOF) && len(line) > 0 {
		return io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}
	code := string(line[:min(3, len(line))])
	if c.size == 0 {
		c.code = code
	}
	c.size += len(line)
	if code != c.code || c.size > maxReply {
		return errors.New("not an SMTP reply")
	}
	text := string(bytes.TrimRight(line[len(code):], "\r\n"))
	if c.ehlo && code == "250" {
		text = strings.ToUpper(text)
	}
	c.line = []byte(code + cmp.Or(text[:min(len(text), maxText)], " ") + "\r\n")
	return nil
}

func (c *conn) Write(p []byte) (int, error) {
	c.size, c.ehlo = 0, bytes.HasPrefix(p, []byte("EHLO "))
	if len(c.early) > 0 {
		var same bool
		if c.early, same = bytes.CutPrefix(c.early, p); !same {
			return 0, errors.New("pipelining: this command is not the one that was sent ahead")
		}
		return len(p), nil
	}
	if c.r.Buffered() > 0 {
		return 0, errors.New("the server spoke out of turn")
	}
	c.early, c.ahead = c.ahead, nil
	n, err := c.Conn.Write(append(slices.Clip(p), c.early...))
	c.unsent = err != nil
	return min(n, len(p)), err
}

// finalDot is what go-smtp writes to end an email whose last line has no end yet.
const finalDot = "\r\n.\r\n"

// writeDot sends the final dot ahead of go-smtp, in one write with the bytes around it. It fails only if the dot has
// not left this process.
func (c *conn) writeDot(before, after []byte) error {
	n, err := c.Write(slices.Concat(before, []byte(finalDot), after))
	c.unsent = n < len(before)+len(finalDot)
	if c.unsent {
		return err
	}
	c.early = []byte(finalDot)
	return nil
}
