package wire

import (
	"bufio"
	"io"
	"net"
	"time"
)

const (
	chunk = 32 << 10
	// maxHeld is how many bytes one direction holds back, and how much of one message is read.
	maxHeld = 1 << 20
	// A pipe that lingers waits for lingerTime for further bytes, at most maxLingers times before it writes.
	lingerTime = 50 * time.Millisecond
	maxLingers = 40
)

// pipe is one direction of a connection. What is taken from it is held, and goes on only after
// release. Of more than maxHeld bytes only the end is held, which is enough: nobody acts on half
// a message.
type pipe struct {
	in   *bufio.Reader
	from io.Reader
	to   io.Writer

	out      []byte
	released int  // bytes at the start of out that may go on
	spilled  bool // the beginning of what is held has gone on

	// lingers keeps what is released together with what follows at once. Only time shows where a pipeline ends:
	// some clients write each of its commands by itself.
	lingers  bool
	lingered int // times since the last write
}

func newPipe(from io.Reader, to io.Writer) *pipe {
	p := &pipe{from: from, to: to}
	p.in = bufio.NewReaderSize(p, chunk)
	return p
}

// Read is for p.in. It writes what is released before it waits for more, so a pipeline stays one write.
func (p *pipe) Read(b []byte) (int, error) {
	if n := p.linger(b); n > 0 {
		return n, nil
	}
	if err := p.flush(); err != nil {
		return 0, err
	}
	return p.from.Read(b)
}

// linger reads what follows at once. If the connection has ended, the next read fails too.
func (p *pipe) linger(b []byte) int {
	if !p.lingers || p.released == 0 || p.lingered == maxLingers {
		return 0
	}
	conn, ok := p.from.(net.Conn)
	if !ok {
		return 0
	}
	p.lingered++
	_ = conn.SetReadDeadline(time.Now().Add(lingerTime))
	n, _ := conn.Read(b)
	_ = conn.SetReadDeadline(time.Time{})
	return n
}

func (p *pipe) flush() error {
	p.lingered = 0
	if p.released == 0 {
		return nil
	}
	_, err := p.to.Write(p.out[:p.released])
	p.out, p.released = p.out[:copy(p.out, p.out[p.released:])], 0
	return err
}

func (p *pipe) release() { p.released, p.spilled = len(p.out), false }

// replace puts other bytes in the place of those that are held.
func (p *pipe) replace(with []byte) { p.out = append(p.out[:p.released], with...) }

// replaceLast is replace for the last n bytes. It returns false if some of them have gone on.
func (p *pipe) replaceLast(n int, with []byte) bool {
	if n > len(p.out)-p.released {
		return false
	}
	p.out = append(p.out[:len(p.out)-n], with...)
	return true
}

// take holds the next n bytes, and returns a copy of the first keep of them.
func (p *pipe) take(n, keep int) ([]byte, error) {
	kept := make([]byte, 0, min(n, keep, chunk))
	for n > 0 {
		if _, err := p.in.Peek(1); err != nil {
			return nil, err
		}
		part, _ := p.in.Peek(min(n, p.in.Buffered())) // it is in the buffer
		if len(p.out)-p.released > maxHeld {
			p.released, p.spilled = len(p.out), true
		}
		p.out = append(p.out, part...)
		kept = append(kept, part[:min(len(part), keep-len(kept))]...)
		n -= len(part)
		_, _ = p.in.Discard(len(part)) // the same
	}
	return kept, nil
}

// rest passes all that is held and all that is still to come.
func (p *pipe) rest() error {
	for {
		p.release()
		if _, err := p.take(max(1, p.in.Buffered()), 0); err != nil {
			return err
		}
	}
}
