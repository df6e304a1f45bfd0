// Package textfile reads text files as people save them: in UTF-8 or UTF-16, with or without a
// byte-order mark, and never beyond a limit of size.
//
// It imports nothing of this module.
package textfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Open opens a file of at most limit bytes. A larger one is refused before anything is read; a pipe
// or a device, whose size is unknown, fails when it reaches the limit.
func Open(name string, limit int64) (io.ReadCloser, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, errors.Unwrap(err) // without the name, which the caller adds to all errors
	}
	info, err := f.Stat()
	switch {
	case err != nil:
	case info.IsDir():
		err = errors.New("it is a folder, not a file")
	case info.Size() > limit:
		err = tooLarge(limit)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{Limit(f, limit), f}, nil
}

func tooLarge(limit int64) error {
	return fmt.Errorf("it is larger than the limit of %d MiB", limit>>20)
}

// Limit returns a reader that fails after limit bytes.
func Limit(r io.Reader, limit int64) io.Reader { return &limited{r: r, limit: limit} }

type limited struct {
	r           io.Reader
	read, limit int64
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	if l.read += int64(n); l.read > l.limit {
		return 0, tooLarge(l.limit)
	}
	return n, err
}

// UTF8 returns the text of r as UTF-8 without a byte-order mark. Text that is not UTF-16 passes as it is.
func UTF8(r io.Reader) io.Reader {
	in := bufio.NewReader(r)
	var unmarked transform.Transformer = transform.Nop
	// UTF-16 without a mark shows by the zero byte of its first character.
	switch b, _ := in.Peek(2); {
	case len(b) < 2:
	case b[0] != 0 && b[1] == 0:
		unmarked = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	case b[0] == 0 && b[1] != 0:
		unmarked = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(in, unicode.BOMOverride(unmarked))
}
