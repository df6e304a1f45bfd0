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

// commandReader reads the commands of one connection before go-smtp does. It answers those that are malformed or out of
// sequence, those that a rule refuses, and STARTTLS. The rules of MAIL and RCPT are left to [session].
type commandReader struct {
	peer      *peer
	sequence  *sequence
	dialogue  *dialogue
	recorder  *recorder
	link      *link
	handshake *handshake
	faults    *injector
	replies   *replyWriter
	body      *bodyReader

	errors int // up to maxErrors
}

// maxLine bounds a command line: 512 octets by RFC 5321 4.5.3.1.4, which
// extensions raise; AUTH by RFC 4954 4 to 12288.
const (
	maxLine     = 2000
	maxAuthLine = 12288
)

// next reads commands until there is one that go-smtp is to answer.
func (c *commandReader) next() ([]byte, error) {
	for {
		if c.sequence.resetting {
			return []byte("RSET\r\n"), nil
		}
		line, err := c.readLine()
		c.link.tcp.Waiting(time.Time{})
		if idle := c.faults.idle; idle != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			c.recorder.refuseEmail()
			c.replies.farewell(scripted(*idle))
			return nil, net.ErrClosed
		}
		if err != nil {
			return nil, err
		}
		if line == nil {
			continue
		}
		c.dialogue.tellCommand(line, c.sequence.inAuth)
		if c.sequence.inAuth {
			c.sequence.inAuth = false
			return line, nil
		}
		pass, err := c.command(line)
		if err != nil {
			return nil, err
		}
		if pass {
			return c.normalized(line), nil
		}
	}
}

// normalized is a command in the form that go-smtp accepts.
func (c *commandReader) normalized(line []byte) []byte {
	verb := c.sequence.verb
	bare := len(bytes.TrimSpace(line)) == len(verb)
	switch {
	case bare && (verb == "EHLO" || verb == "HELO"):
		return []byte(verb + " unknown\r\n") // go-smtp needs a name
	case bare && line[len(verb)] == ' ':
		return []byte(verb + "\r\n") // go-smtp refuses a space at the end
	case verb == "MAIL":
		c.sequence.sender, line = normalizeMail(line)
	}
	return line
}

// readLine reads one line with its end. It answers too long ones itself and
// returns nil for them.
func (c *commandReader) readLine() ([]byte, error) {
	if !c.link.moreCommands() {
		if err := c.link.flush(); err != nil {
			return nil, err
		}
	}
	if idle := c.faults.idle; idle != nil {
		c.link.readWithin(idle.For.D())
	} else {
		c.link.extendDeadline()
	}
	if c.sequence.verb == "" && c.handshake.closeIfUnasked() {
		return nil, net.ErrClosed
	}
	var long []byte
	for {
		part, err := c.link.in.ReadSlice('\n')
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
func (c *commandReader) skipLine() error {
	const endless = 1 << 20
	dropped := 0
	for {
		part, err := c.link.in.ReadSlice('\n')
		dropped += len(part)
		if err == nil {
			return c.answerError(lineTooLong)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		if dropped > endless {
			c.replies.farewell(reply{500, "5.5.2", "Line too long, closing"})
			return net.ErrClosed
		}
	}
}

var lineTooLong = reply{500, "5.5.2", "Line too long"}

// maxErrors of a session: unknown commands and lines that are too long.
const maxErrors = 10

// answerError answers what counts towards maxErrors.
func (c *commandReader) answerError(r reply) error {
	_ = c.replies.answer(r)
	c.errors++
	if c.errors <= maxErrors {
		return nil
	}
	c.replies.farewell(reply{421, "4.7.0", "Too many errors"})
	return net.ErrClosed
}

// answerScripted sends the answer of a rule. Its error only says whether the connection is closed.
func (c *commandReader) answerScripted(r reply) error {
	_ = c.replies.answer(r)
	return c.link.err()
}

// command looks at one command before go-smtp does. pass is false when it was
// answered here.
func (c *commandReader) command(line []byte) (pass bool, err error) {
	verb, arg := split(line)
	c.sequence.verb = verb
	c.handshake.unused = false
	switch {
	case len(line) > maxLine && verb != "AUTH":
		return false, c.answerError(lineTooLong)
	case !slices.Contains(verbs, verb):
		return false, c.answerError(reply{500, "5.5.2", "Command not recognized"})
	case verb == "BDAT":
		return c.bdat(string(arg))
	}
	if r := c.sequence.refusal(arg, c.recorder.current(), c.link.secured.Load()); r.code != 0 {
		return false, c.refuse(r)
	}
	switch verb {
	case "EHLO", "HELO":
		c.peer.name = strings.TrimSpace(string(arg))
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

// refuse answers a command that is out of sequence. It does not count as an error: to close the connection would hide
// the client's defect.
func (c *commandReader) refuse(r reply) error {
	if r == nestedMail {
		c.recorder.refuseNestedMail()
	}
	return c.replies.answer(r)
}

// ask asks the rules about a command that belongs to no recipient.
func (c *commandReader) ask(stage Stage) (pass bool, err error) {
	out := c.faults.atCommand(stage)
	switch {
	case out.gone:
		return false, net.ErrClosed
	case out.answer != nil:
		c.sequence.resetting = out.answer.code == 250 && (stage == StageRset || stage == StageEHLO)
		return false, c.answerScripted(*out.answer)
	}
	return true, nil
}

// askData asks about DATA; a refusal ends the attempts of the email.
func (c *commandReader) askData() (pass bool, err error) {
	t := c.recorder.current()
	repeated := c.recorder.reopen(t)
	out := c.faults.atTx(t, StageData)
	switch {
	case out.gone:
		return false, net.ErrClosed
	case out.answer != nil:
		c.recorder.refuseEmail()
		if repeated { // each time costs a row for each recipient
			return false, c.answerError(*out.answer)
		}
		return false, c.answerScripted(*out.answer)
	}
	c.body.begin()
	return true, nil
}

// bdat prepares for the bytes that follow a BDAT command, whatever becomes of
// it.
func (c *commandReader) bdat(arg string) (pass bool, err error) {
	digits, rest, _ := strings.Cut(strings.TrimSpace(arg), " ")
	size, err := strconv.ParseUint(digits, 10, 32)
	if err != nil {
		return true, nil // go-smtp refuses it and reads no bytes
	}
	last := strings.EqualFold(strings.TrimSpace(rest), "LAST")
	t := c.recorder.current()
	if r := c.sequence.refusal(nil, t, c.link.secured.Load()); r.code != 0 {
		return false, c.refuseChunk(int64(size), last, r)
	}
	if c.sequence.chunks == noChunk {
		c.body.begin()
		c.recorder.reopen(t)
		switch out := c.faults.atTx(t, StageData); {
		case out.gone:
			return false, net.ErrClosed
		case out.answer != nil:
			return false, c.refuseChunk(int64(size), last, *out.answer)
		}
	}
	c.sequence.chunks = chunkAccepted
	c.body.expectChunk(int64(size), last)
	return true, nil
}

// refuseChunk discards the bytes of a BDAT. The last chunk ends the transaction, also when it is refused.
func (c *commandReader) refuseChunk(size int64, last bool, r reply) error {
	if err := c.link.flush(); err != nil {
		return err
	}
	c.link.extendDeadline()
	if _, err := io.CopyN(io.Discard, c.link.in, size); err != nil {
		return err
	}
	c.recorder.refuseEmail()
	c.sequence.chunks = chunkRefused
	c.sequence.resetting = last
	return c.replies.answer(r)
}

// startTLS takes the connection into TLS without go-smtp's knowledge.
func (c *commandReader) startTLS() error {
	if !c.handshake.offered() {
		return c.answerError(reply{502, "5.5.1", "TLS is not available"})
	}
	out := c.faults.at(c.peer.event(StageSTARTTLS))
	switch {
	case out.gone:
		return net.ErrClosed
	case out.answer != nil:
		return c.answerScripted(*out.answer)
	}
	if err := errors.Join(c.replies.answer(reply{220, "2.0.0", "Ready to start TLS"}), c.link.flush()); err != nil {
		return err
	}
	if out.breakTLS {
		// A client has sent its hello by now, or will: it gets no answer.
		_, _ = c.link.in.ReadByte()
		c.link.drop()
		return net.ErrClosed
	}
	// The session begins anew (RFC 3207 4.2).
	c.sequence.introduced = false
	c.sequence.resetting = true
	return c.handshake.run()
}
