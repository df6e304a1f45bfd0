// Package snapshot lets the runs of a test begin from copies: of the empty databases, and of what the
// command prepare has made. It also collects the evidence that such a copy would be incomplete.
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

// Store describes the copies. One process makes them; others get the Store as JSON, and only read.
type Store struct {
	Dir      string // of the archives
	Password string // of Postgres

	// Since asks the next run to save what prepare makes. It is when the run before it began.
	Since time.Time
	// Prepared is nil unless that was saved. WhyNot may then say why: "it sends email".
	Prepared *Addresses
	WhyNot   string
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
