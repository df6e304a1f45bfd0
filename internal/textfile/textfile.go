// Package textfile reads text files as people save them: in UTF-8, or in UTF-16 with a
// byte-order mark, and never beyond a limit of size.
//
// It imports nothing of this module.
package textfile

import (
	"bytes"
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

// UTF8 returns the text of r as UTF-8 without a byte-order mark. Text without a mark passes as it is,
// so the caller can refuse what is not UTF-8.
func UTF8(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode is [UTF8] for text in memory.
func Decode(data []byte) []byte {
	text, _ := io.ReadAll(UTF8(bytes.NewReader(data))) // neither the reader nor the decoder can fail
	return text
}
