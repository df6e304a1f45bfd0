package trial

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/internal/sleep"
)

// ErrClash ends a run in which libfaketime cannot work.
var ErrClash = errors.New("libfaketime clashes with another library")

// UnlessClash ends a run if libfaketime reports a clash in the logs of its folder. A program with
// jemalloc, such as redis-cli, then hangs for ever.
func UnlessClash(ctx context.Context, dir string, run func(context.Context) (*facts.Record, error)) (*facts.Record, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for sleep.For(ctx, time.Second) {
			if clashIn(dir) {
				cancel(ErrClash)
			}
		}
	}()
	r, err := run(ctx)
	if err == nil && clashIn(dir) {
		err = ErrClash
	}
	return r, err
}

// clashIn reads the beginning of each log in a folder.
func clashIn(dir string) bool {
	entries, _ := os.ReadDir(dir) // the run may not have begun
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if filepath.Ext(e.Name()) != ".log" {
			return false
		}
		log, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			return false
		}
		defer func() { _ = log.Close() }()
		text, _ := io.ReadAll(io.LimitReader(log, 1<<20))
		return bytes.Contains(text, []byte("libfaketime: Cannot recover"))
	})
}
