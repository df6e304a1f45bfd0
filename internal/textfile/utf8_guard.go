package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"
)

var errUTF8 = errors.New("the text is UTF-8")

// lookahead is how many bytes decide whether a text is UTF-8. Other encodings rarely pass for more than a letter or two.
const lookahead = 64 << 10

// utf8Guard copies a text in another encoding. At the first byte beyond ASCII, it returns [errUTF8] if what follows is
// valid UTF-8. A byte-order mark passes, and so does UTF-16, which has NUL.
type utf8Guard struct {
	in      *bufio.Reader
	copied  bool // a byte, so no mark can follow
	decided bool
	err     error // of the reader below, which Peek reports only once
}

func newUTF8Guard(r io.Reader) *utf8Guard { return &utf8Guard{in: bufio.NewReaderSize(r, lookahead)} }

func (g *utf8Guard) Read(p []byte) (int, error) {
	if g.err != nil && g.in.Buffered() == 0 {
		return 0, g.err
	}
	if g.decided {
		return g.in.Read(p)
	}
	ascii := g.peek(min(len(p), lookahead))
	if end := slices.IndexFunc(ascii, func(c byte) bool { return c >= utf8.RuneSelf }); end >= 0 {
		ascii = ascii[:end]
	}
	if len(ascii) > 0 {
		g.copied = true
		return g.in.Read(p[:len(ascii)])
	}
	if g.isUnmarkedUTF8(g.peek(lookahead)) {
		return 0, errUTF8
	}
	g.decided = true
	return g.Read(p)
}

func (g *utf8Guard) peek(n int) []byte {
	if g.err != nil {
		n = min(n, g.in.Buffered())
	}
	next, err := g.in.Peek(n)
	if err != nil {
		g.err = err
	}
	return next
}

func (g *utf8Guard) isUnmarkedUTF8(next []byte) bool {
	hasMark := !g.copied && bytes.HasPrefix(next, []byte("\ufeff"))
	if hasMark || len(next) == 0 || bytes.Contains(next, []byte{0}) {
		return false
	}
	isEnd := g.err != nil
	_, _, err := encoding.UTF8Validator.Transform(make([]byte, len(next)), next, isEnd)
	return err == nil || errors.Is(err, transform.ErrShortSrc) // the lookahead may end inside a letter
}
