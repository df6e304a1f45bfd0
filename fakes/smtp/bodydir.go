package smtp

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

// bodyDir is the folder of Options.BodyDir. It never replaces a file. The nil bodyDir keeps nothing.
type bodyDir struct {
	path string

	mu      sync.Mutex
	written map[int64]bool // the rows of this ledger that have a file
	err     error          // the first one
}

func newBodyDir(path string) (*bodyDir, error) {
	if path == "" {
		return nil, nil
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return nil, fmt.Errorf("folder for emails: %w", err)
	}
	return &bodyDir{path: path, written: map[int64]bool{}}, nil
}

func (d *bodyDir) file(row int64) string {
	return filepath.Join(d.path, strconv.FormatInt(row, 10)+".eml")
}

func (d *bodyDir) get(row int64) ([]byte, bool) {
	if d == nil {
		return nil, false
	}
	d.mu.Lock()
	written := d.written[row]
	d.mu.Unlock()
	if !written {
		return nil, false
	}
	b, err := os.ReadFile(d.file(row))
	return b, err == nil
}

// reset forgets which rows have a file. The files stay.
func (d *bodyDir) reset() {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.written)
}

func (d *bodyDir) firstError() error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.err
}

// spool is the file that an email is written to while it is read. Only a stored email keeps it. The
// nil spool keeps nothing.
type spool struct {
	dir *bodyDir
	f   *os.File
	err error
}

func (d *bodyDir) spool() *spool {
	if d == nil {
		return nil
	}
	f, err := os.CreateTemp(d.path, ".incoming-*")
	return &spool{d, f, err}
}

func (s *spool) write(b []byte) {
	if s != nil && s.err == nil {
		_, s.err = s.f.Write(b)
	}
}

// keep gives the file the name of a ledger row.
func (s *spool) keep(row int64) {
	if s == nil || s.err != nil {
		return
	}
	s.err = os.Link(s.f.Name(), s.dir.file(row))
	s.dir.mu.Lock()
	defer s.dir.mu.Unlock()
	s.dir.written[row] = s.err == nil
}

// close removes the working name, and keeps the first error for the server's Close.
func (s *spool) close() {
	if s == nil {
		return
	}
	if s.f != nil {
		s.err = errors.Join(s.err, s.f.Close(), os.Remove(s.f.Name()))
	}
	s.dir.mu.Lock()
	defer s.dir.mu.Unlock()
	if s.err != nil && s.dir.err == nil {
		s.dir.err = fmt.Errorf("keeping an email on disk: %w", s.err)
	}
}
