package resendapi

import (
	"errors"
	"fmt"
	"os"
)

// contentsFile holds the contents of emails in a temporary file. With a limit it is a ring, in which
// the newest bytes replace the oldest. Its owner has the lock.
type contentsFile struct {
	file     *os.File
	unlinked bool
	limit    int64 // 0 for none
	size     int64 // all bytes that were ever added
}

var errDropped = errors.New("the contents of this email were dropped to stay within Options.KeepMails")

func newContentsFile(limit int64) (*contentsFile, error) {
	f, err := os.CreateTemp("", "fake-resend-*")
	if err != nil {
		return nil, fmt.Errorf("file for the contents of emails: %w", err)
	}
	// Removed at once, so that a crash leaves nothing. Windows allows that only after Close.
	return &contentsFile{file: f, unlinked: os.Remove(f.Name()) == nil, limit: limit}, nil
}

// add returns the offset of b.
func (c *contentsFile) add(b []byte) (int64, error) {
	from := c.size
	c.size += int64(len(b)) // also if the write fails: it may have replaced older bytes
	return from, c.inParts(c.file.WriteAt, b, from)
}

func (c *contentsFile) read(from int64, size int) ([]byte, error) {
	if c.limit > 0 && c.size-from > c.limit {
		return nil, errDropped
	}
	b := make([]byte, size)
	return b, c.inParts(c.file.ReadAt, b, from)
}

// inParts reads or writes b, in several parts where it crosses the end of the ring.
func (c *contentsFile) inParts(do func([]byte, int64) (int, error), b []byte, at int64) error {
	for len(b) > 0 {
		n := int64(len(b))
		if c.limit > 0 {
			at %= c.limit
			n = min(n, c.limit-at)
		}
		if _, err := do(b[:n], at); err != nil {
			return err
		}
		b, at = b[n:], at+n
	}
	return nil
}

func (c *contentsFile) reset() {
	if c.file.Truncate(0) == nil {
		c.size = 0
	}
}

func (c *contentsFile) close() error {
	err := c.file.Close()
	if !c.unlinked {
		err = errors.Join(err, os.Remove(c.file.Name()))
	}
	return err
}
