// Package apt makes apt-get wait while another program holds one of its locks. apt's own
// DPkg::Lock::Timeout covers only dpkg's locks, not those of the package lists and the archives.
package apt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"mailproof/internal/sleep"
)

const (
	lockTimeout   = 5 * time.Minute
	retryInterval = 3 * time.Second
)

var (
	lockError = regexp.MustCompile(`^E: Could not get lock (.*)`)
	// repeated matches the other lines that each attempt prints while the lock is held.
	repeated = regexp.MustCompile(`^(Reading package lists|Building dependency tree|Reading state information|` +
		`E: Unable to (lock|acquire)|[NW]: Be aware that removing the lock)`)
)

// WaitForLocks calls run again for as long as it fails on a lock, for at most five minutes, and tells
// out which lock and which process it waits for. run must call apt-get with LC_ALL=C, and send both
// of its outputs to the writer. Other errors are returned at once.
func WaitForLocks(ctx context.Context, out io.Writer, run func(io.Writer) error) error {
	deadline, announced := time.Now().Add(lockTimeout), ""
	for {
		attempt := &output{out: out}
		err := run(attempt)
		attempt.line(attempt.partial)
		if err == nil || attempt.lock == "" {
			return err
		}
		if !time.Now().Before(deadline) {
			return fmt.Errorf("gave up after %.0f minutes of waiting for the lock %s; try again when that program has finished: %w",
				lockTimeout.Minutes(), attempt.lock, err)
		}
		if attempt.lock != announced {
			announced = attempt.lock
			_, _ = fmt.Fprintf(out, "Waiting up to %.0f s for the lock %s\n", time.Until(deadline).Seconds(), announced)
		}
		if !sleep.For(ctx, retryInterval) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// output passes on what apt prints, except the lines about a lock.
type output struct {
	out     io.Writer
	partial []byte
	lock    string // its path and its holder, in apt's words
}

func (o *output) Write(p []byte) (int, error) {
	o.partial = append(o.partial, p...)
	end := bytes.LastIndexByte(o.partial, '\n') + 1
	for line := range bytes.Lines(o.partial[:end]) {
		o.line(line)
	}
	o.partial = o.partial[end:]
	return len(p), nil
}

func (o *output) line(text []byte) {
	if match := lockError.FindSubmatch(text); match != nil {
		o.lock = string(bytes.TrimSpace(match[1]))
	} else if !repeated.Match(text) {
		_, _ = o.out.Write(text) // a closed terminal must not stop dpkg
	}
}
