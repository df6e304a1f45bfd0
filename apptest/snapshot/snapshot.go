//go:build linux

// Package snapshot lets the runs of a test begin from copies: of the empty databases, and of what the
// command prepare has made. It keeps the latter between tests, and collects the evidence that it
// would be incomplete or stale.
package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// ErrPrepare marks an error of the command prepare.
var ErrPrepare = errors.New("prepare failed")

// Store describes the copies. One process makes them; others get the Store as JSON, and only read.
type Store struct {
	Dir      string // of the archives
	Password string // of Postgres

	// Scratch is where each run that is saved or restored mounts its files; "" means below Dir.
	Scratch string
	Cache   Cache
	// Say gets a sentence on what becomes of prepare. It may be nil.
	Say func(text string) `json:"-"`

	// Since asks the next run to save what prepare makes, or to take it from the Cache. It is when the test began.
	Since time.Time
	// Prepared is nil unless that was saved. WhyNot may then say why: "it sends email".
	Prepared *Addresses
	WhyNot   string
	// Outside are the shared files that prepare may reset, and that no archive has, as it left them.
	Outside States
	// Reused says that an earlier test saved it. Insisted says that nothing may turn it off.
	Reused, Insisted bool
}

// Sayf calls Say.
func (s Store) Sayf(format string, args ...any) {
	if s.Say != nil {
		s.Say(fmt.Sprintf(format, args...))
	}
}

// TurnOff makes each further run call prepare.
func (s *Store) TurnOff(why string) {
	s.Since, s.Prepared, s.WhyNot = time.Time{}, nil, why
	s.Sayf("prepare runs for each fault: %s", why)
}

// Addresses are those of the run that was saved. Each copy has them too, since prepare may have stored them.
type Addresses struct {
	Database string
	Ports    map[string]int
}

func (s Store) path(name string) string { return filepath.Join(s.Dir, name+".tar") }

// Has reports whether an archive exists.
func (s Store) Has(name string) bool {
	_, err := os.Stat(s.path(name))
	return err == nil
}

// Save archives some entries of a folder. After an error there is no archive.
func (s Store) Save(ctx context.Context, name, folder string, entries ...string) error {
	next, err := os.CreateTemp(s.Dir, name) // only its owner can read it
	if err != nil {
		return err
	}
	args := append([]string{"--create", "--format=posix", "--sparse", "--file", next.Name(), "-C", folder}, entries...)
	if err := errors.Join(next.Close(), tar(ctx, args...)); err != nil {
		return errors.Join(err, os.Remove(next.Name()))
	}
	return os.Rename(next.Name(), s.path(name))
}

// Restore unpacks an archive into a folder.
func (s Store) Restore(ctx context.Context, name, folder string) error {
	return tar(ctx, "--extract", "--same-permissions", "--file", s.path(name), "-C", folder)
}

// tar keeps owners, times, and the devices and attributes with which an overlay marks what was deleted.
func tar(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, "tar", append([]string{"--xattrs", "--xattrs-include=*.overlay.*", "--xattrs-include=user.*", "--numeric-owner", "--warning=no-timestamp", "--blocking-factor=256"}, args...)...)
	cmd.Env = []string{} // without $TAR_OPTIONS
	said, err := cmd.CombinedOutput()
	if len(said) > 0 { // what it leaves out is only a warning
		first, _, _ := bytes.Cut(said, []byte("\n"))
		return fmt.Errorf("%s", first)
	}
	return err
}

// Inspect returns the first error of check for a part of an archive. Each text of up to 4 KB lies wholly in one part.
func (s Store) Inspect(name string, check func(part []byte) error) error {
	f, err := os.Open(s.path(name))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	const step, overlap = 1 << 20, 4 << 10
	for at, part := int64(0), make([]byte, step+overlap); ; at += step {
		n, err := f.ReadAt(part, at)
		if found := check(part[:n]); found != nil || errors.Is(err, io.EOF) {
			return found
		}
		if err != nil {
			return err
		}
	}
}
