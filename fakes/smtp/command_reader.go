package smtp

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxLine bounds a command line: 512 octets by RFC 5321 4.5.3.1.4, which
// extensions raise; AUTH by RFC 4954 4 to 12288.
const (
	maxLine     = 2000
	maxAuthLine = 12288
)

// nextCommand reads commands until there is one that go-smtp is to answer.
func (c *conn) nextCommand() ([]byte, error) {
	for {
		if c.resetting {
			return []byte("RSET\r\n"), nil
		}
		line, err := c.readLine()
		c.tcp.Waiting(time.Time{})
		if c.lasting.idle != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			c.closeIdle()
			return nil, net.ErrClosed
		}
		if err != nil {
			return nil, err
		}
		if line == nil {
			continue
		}
		c.tellCommand(line)
		if c.inAuth {
			c.inAuth = false
			return line, nil
		}
		pass, err := c.command(line)
		if err != nil {
			return nil, err
		}
		bare := pass && len(bytes.TrimSpace(line)) == len(c.verb)
		if bare && (c.verb == "EHLO" || c.verb == "HELO") {
			return []byte(c.verb + " unknown\r\n"), nil // go-smtp needs a name
		}
		if bare && line[len(c.verb)] == ' ' {
			return []byte(c.verb + "\r\n"), nil // go-smtp refuses a space at the end
		}
		if pass && c.verb == "MAIL" {
			c.sender, line = normalizeMail(line)
		}
		if pass {
			return line, nil
		}
	}
}

// closeIdle sends the reply of [CloseIdle], which also ends an email that was begun.
func (c *conn) closeIdle() {
	if tx := c.tx(); tx != nil {
		c.endRows(tx)
	}
	c.farewell(scripted(*c.lasting.idle))
}

// readLine reads one line with its end. It answers too long ones itself and
// returns nil for them.
func (c *conn) readLine() ([]byte, error) {
	var long []byte
	if !c.moreCommands() {
		if err := c.flush(); err != nil {
			return nil, err
		}
	}
	c.awaitCommand()
	if c.verb == "" && !c.secured && c.beginsWithTLS() {
		return nil, net.ErrClosed
	}
	for {
		part, err := c.br.ReadSlice('\n')
		if err == nil && long == nil {
			return part, nil
		}
		long = append(long, part...)
		switch {
		case err == nil:
			return long, nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		case len(long) > maxAuthLine:
			return nil, c.skipLine()
		}
	}
}

// skipLine drops the rest of a line that is too long and answers it. A line
// without end is bounded by its size: then the connection ends.
func (c *conn) skipLine() error {
	const endless = 1 << 20
	dropped := 0
	for {
		part, err := c.br.ReadSlice('\n')
		dropped += len(part)
		if err == nil {
			break
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		if dropped > endless {
			c.farewell(reply{500, "5.5.2", "Line too long, closing"})
			return net.ErrClosed
		}
	}
	return c.tooLong()
}

func (c *conn) tooLong() error {
	_ = c.answer(reply{500, "5.5.2", "Line too long"})
	return c.countError()
}

// maxErrors of a session: unknown commands and lines that are too long.
const maxErrors = 10

func (c *conn) countError() error {
	if c.errs++; c.errs <= maxErrors {
		return nil
	}
	c.farewell(reply{421, "4.7.0", "Too many errors"})
	return net.ErrClosed
}

// command looks at one command before go-smtp does. pass is false when it was
// answered here.
func (c *conn) command(line []byte) (pass bool, err error) {
	verb, arg := split(line)
	c.verb = verb
	c.handshake.CompareAndSwap(handshakeDone, handshakeUsed)
	if len(line) > maxLine && verb != "AUTH" {
		return false, c.tooLong()
	}
	if !slices.Contains(verbs, verb) {
		_ = c.answer(reply{500, "5.5.2", "Command not recognized"})
		return false, c.countError()
	}
	if verb == "BDAT" {
		return c.bdat(string(arg))
	}
	if r := c.refusal(verb, arg); r.code != 0 {
		return false, c.refuse(r)
	}
	switch verb {
	case "EHLO", "HELO":
		c.client = strings.TrimSpace(string(arg))
		return c.ask(StageEHLO)
	case "STARTTLS":
		return false, c.startTLS()
	case "AUTH":
		return c.ask(StageAuth)
	case "DATA":
		return c.askData()
	case "RSET":
		return c.ask(StageRset)
	case "NOOP", "VRFY":
		return c.ask(StageNoop)
	case "QUIT":
		return c.ask(StageQuit)
	}
	return true, nil
}

func split(line []byte) (verb string, arg []byte) {
	v, a, _ := bytes.Cut(bytes.TrimRight(line, "\r\n"), []byte(" "))
	for _, known := range verbs {
		if len(v) == len(known) && strings.EqualFold(string(v), known) {
			return known, a
		}
	}
	return strings.ToUpper(string(v[:min(len(v), 16)])), a
}

// verbs are the known commands; split returns them without an allocation.
var verbs = []string{"MAIL", "RCPT", "DATA", "QUIT", "RSET", "EHLO", "HELO", "BDAT", "NOOP", "VRFY", "AUTH", "STARTTLS"}

// ask asks the rules about a command that belongs to no recipient.
func (c *conn) ask(stage Stage) (pass bool, err error) {
	if c.srv.engine.Quiet() {
		return true, nil
	}
	out := c.at(c.event(stage))
	switch {
	case out.gone:
		return false, net.ErrClosed
	case out.answer != nil:
		c.resetting = out.answer.code == 250 && (stage == StageRset || stage == StageEHLO)
		_ = c.answer(*out.answer)
		return false, c.goneErr()
	}
	return true, nil
}

// askData asks about DATA; a refusal ends the attempts of the email.
func (c *conn) askData() (bool, error) {
	tx := c.tx()
	first := tx.again()
	out := c.atTx(tx, StageData)
	switch {
	case out.gone:
		return false, net.ErrClosed
	case out.answer != nil:
		c.endRows(tx)
		_ = c.answer(*out.answer)
		if !first { // each time costs a row for each recipient
			return false, c.countError()
		}
		return false, c.goneErr()
	}
	c.read, c.began, c.eod = 0, time.Now(), eodScanner{}
	return true, nil
}

// bdat prepares for the bytes that follow a BDAT command, whatever becomes of
// it.
func (c *conn) bdat(arg string) (bool, error) {
	size, rest, _ := strings.Cut(strings.TrimSpace(arg), " ")
	n, err := strconv.ParseUint(size, 10, 32)
	if err != nil {
		return true, nil // go-smtp refuses it and reads no bytes
	}
	c.lastChunk = strings.EqualFold(strings.TrimSpace(rest), "LAST")
	if r := c.refusal("BDAT", nil); r.code != 0 {
		return false, c.refuseChunk(int64(n), r)
	}
	if tx := c.tx(); c.chunks == noChunk {
		c.read, c.began = 0, time.Now()
		tx.again()
		switch out := c.atTx(tx, StageData); {
		case out.gone:
			return false, net.ErrClosed
		case out.answer != nil:
			return false, c.refuseChunk(int64(n), *out.answer)
		}
	}
	c.mode, c.chunk, c.chunks = modeChunk, int64(n), chunkAccepted
	return true, nil
}

// refuse sends a refusal. It does not count as an error: to close the connection would hide the client's defect.
// The first nested MAIL of a transaction gets a row, as the evidence of a missing RSET.
func (c *conn) refuse(r reply) error {
	if open := c.tx(); r == nestedMail && !open.nested && c.srv.ledger.Full() == "" {
		open.nested = true
		t := &tx{c: c, from: c.srv.Now()}
		end := &rowEnd{tx: t, row: t.newRow("")}
		c.mu.Lock()
		c.pending = append(c.pending, end)
		c.mu.Unlock()
	}
	return c.answer(r)
}

// refuseChunk discards the bytes of a BDAT. The last chunk ends the transaction, also when it is refused.
func (c *conn) refuseChunk(size int64, r reply) error {
	if err := c.flush(); err != nil {
		return err
	}
	c.extendDeadline()
	if _, err := io.CopyN(io.Discard, c.br, size); err != nil {
		return err
	}
	if tx := c.tx(); tx != nil {
		c.endRows(tx)
	}
	c.chunks, c.resetting = chunkRefused, c.lastChunk
	return c.answer(r)
}

// startTLS takes the connection into TLS without go-smtp's knowledge.
func (c *conn) startTLS() error {
	if !c.offersTLS() {
		_ = c.answer(reply{502, "5.5.1", "TLS is not available"})
		return c.countError()
	}
	out := c.at(c.event(StageSTARTTLS))
	switch {
	case out.gone:
		return net.ErrClosed
	case out.answer != nil:
		_ = c.answer(*out.answer)
		return c.goneErr()
	}
	if err := errors.Join(c.answer(reply{220, "2.0.0", "Ready to start TLS"}), c.flush()); err != nil {
		return err
	}
	if out.breakTLS {
		// A client has sent its hello by now, or will: it gets no answer.
		_, _ = c.br.ReadByte()
		c.kill(false)
		return net.ErrClosed
	}
	// What was sent in clear behind STARTTLS must not count as said in TLS
	// (CVE-2011-0411): it is dropped.
	c.introduced, c.resetting = false, true
	return c.secure()
}
