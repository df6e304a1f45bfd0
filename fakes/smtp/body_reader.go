package smtp

import (
	"errors"
	"io"
	"math"
	"net"
	"os"
	"time"

	gosmtp "github.com/emersion/go-smtp"

	"mailproof/fakes/script"
)

// bodyReader reads the emails of one connection, after DATA or in the chunks of BDAT. It bounds their size and time, and
// injects the faults of [StageBody].
type bodyReader struct {
	opt      *Options
	recorder *recorder
	link     *link
	faults   *injector
	replies  *replyWriter

	mode  mode
	began time.Time
	read  int64 // bytes of this email

	eod       eodScanner // of DATA
	chunkLeft int64      // bytes of the BDAT
	lastChunk bool

	pending []script.Fault // not yet due
	dueAt   int64          // they are due once so many bytes were read
	tarpit  time.Duration  // between two pieces
}

// mode says what the bytes from the client are.
type mode uint8

const (
	modeCommand mode = iota
	modeData         // a body up to <CRLF>.<CRLF>
	modeDot          // a command, but go-smtp still waits for the final dot
	modeChunk        // the bytes of a BDAT
)

// begin starts the count and the clock of an email.
func (b *bodyReader) begin() {
	b.read = 0
	b.began = time.Now()
	b.eod = eodScanner{}
}

// expectData follows the answer 354.
func (b *bodyReader) expectData() {
	b.mode = modeData
	if t := b.recorder.current(); t != nil {
		t.update(func(a *Attempt) { a.Stage = string(StageData) })
	}
}

func (b *bodyReader) inData() bool { return b.mode == modeData || b.mode == modeDot }

// finishData discards what the session has left unread of a body.
func (b *bodyReader) finishData() error {
	if b.mode == modeData {
		if _, err := io.Copy(io.Discard, &dataBody{b, math.MaxInt64}); err != nil {
			return err
		}
	}
	b.mode = modeCommand
	return nil
}

// readData reads the next piece of a body after DATA, which may be empty. end is true at the final dot.
func (b *bodyReader) readData(p []byte) (n int, end bool, err error) {
	raw, err := b.peek(len(p) - 1)
	if err != nil {
		return 0, false, unexpected(err)
	}
	n, used, end := b.eod.unstuff(p, raw)
	if end {
		if err := b.injectDue(true); err != nil {
			return 0, false, err
		}
		b.mode = modeDot
	}
	b.consume(used)
	return n, end, nil
}

// dataBody is the body of a DATA command. The session reads it without go-smtp, which would scan each byte a second time.
type dataBody struct {
	body *bodyReader
	left int64 // of Options.MaxMessageBytes
}

func (d *dataBody) Read(p []byte) (int, error) {
	for {
		n, end, err := d.body.readData(p)
		d.left -= int64(n)
		switch {
		case err != nil:
			return 0, err
		case d.left < 0 && end:
			return 0, gosmtp.ErrDataTooLarge
		case d.left < 0:
			continue // discard the rest
		case end:
			return n, io.EOF
		case n > 0:
			return n, nil
		}
	}
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// expectChunk follows a BDAT command.
func (b *bodyReader) expectChunk(size int64, last bool) {
	b.chunkLeft, b.lastChunk = size, last
	if size > 0 {
		b.mode = modeChunk
	}
}

func (b *bodyReader) inChunk() bool { return b.mode == modeChunk }

func (b *bodyReader) readChunk(p []byte) (int, error) {
	raw, err := b.peek(int(min(int64(len(p)), b.chunkLeft)))
	if err != nil {
		return 0, err
	}
	b.chunkLeft -= int64(len(raw))
	if b.chunkLeft == 0 {
		if err := b.injectDue(b.lastChunk); err != nil {
			return 0, err
		}
		b.mode = modeCommand
	}
	n := copy(p, raw)
	b.consume(n)
	return n, nil
}

func (b *bodyReader) consume(n int) {
	_, _ = b.link.in.Discard(n)
	b.read += int64(n)
}

// errEndless ends a body that does not end.
var errEndless = errors.New("body exceeds every bound")

// peek returns at most limit buffered bytes of a body, at least one. The
// rules of stage body apply here.
func (b *bodyReader) peek(limit int) ([]byte, error) {
	if b.read > 2*b.opt.MaxMessageBytes+1<<20 {
		b.replies.farewell(reply{552, "5.3.4", "Message exceeds every bound, closing"})
		return nil, errEndless
	}
	if b.tarpit > 0 && b.read > 0 && !b.faults.wait(b.tarpit) {
		b.link.drop()
		return nil, net.ErrClosed
	}
	if err := b.await(); err != nil {
		return nil, err
	}
	if b.read == 0 {
		b.askRules()
	}
	if err := b.injectDue(false); err != nil {
		return nil, err
	}
	if b.tarpit > 0 {
		limit = min(limit, tarpitChunk)
	}
	if b.pending != nil {
		limit = int(min(int64(limit), b.dueAt-b.read))
	}
	return b.link.in.Peek(min(limit, b.link.in.Buffered()))
}

// tarpitChunk is how many bytes a tarpit reads between two waits.
const tarpitChunk = 128

// await waits for at least one byte of a body.
func (b *bodyReader) await() error {
	if b.link.in.Buffered() > 0 {
		return nil
	}
	if err := b.link.flush(); err != nil {
		return err
	}
	deadline := time.Now().Add(b.opt.IdleTimeout)
	if whole := b.began.Add(b.opt.MailTimeout); whole.Before(deadline) {
		deadline = whole
	}
	b.link.readBy(deadline)
	b.link.tcp.Waiting(b.began)
	_, err := b.link.in.Peek(1)
	b.link.tcp.Waiting(time.Time{})
	if errors.Is(err, os.ErrDeadlineExceeded) {
		// What would follow is the rest of the body: it must not be read as
		// commands.
		b.recorder.refuseEmail()
		b.replies.farewell(reply{421, "4.4.2", "Timeout inside the email, closing"})
		return net.ErrClosed
	}
	if err != nil {
		b.mode = modeCommand
	}
	return err
}

// askRules asks the rules of the body, once for each email; they apply when
// their number of bytes has been read.
func (b *bodyReader) askRules() {
	b.pending = nil
	b.dueAt = 0
	b.tarpit = 0
	t := b.recorder.current()
	if t == nil {
		return
	}
	t.update(func(a *Attempt) { a.Stage = string(StageBody) })
	b.pending = b.faults.decide(t, StageBody)
	for _, fault := range b.pending {
		b.dueAt = max(b.dueAt, fault.Action.Bytes)
	}
}

// injectDue injects the faults of stage body once enough of the body was read, or all of it.
func (b *bodyReader) injectDue(end bool) error {
	if b.pending == nil || (b.read < b.dueAt && !end) {
		return nil
	}
	faults := b.pending
	b.pending = nil
	t := b.recorder.current()
	if t == nil {
		return nil
	}
	out := b.faults.inject(t.event(StageBody), faults)
	if out.gone {
		return net.ErrClosed
	}
	b.tarpit = out.tarpit
	return nil
}
