//go:build linux

package snapshot

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"
)

// Learning is what a machine finds out so that the fault-free runs of a test can be kept with its snapshot.
type Learning struct {
	// Reuse makes the machine look for a kept snapshot now, instead of when it starts its first system.
	Reuse func() `json:"-"`
	// Snapshot is when the kept snapshot was made from which the runs begin. It is zero if none is kept.
	Snapshot time.Time
	// Trace asks each run to add the paths that its commands use to Used. A run without a kept snapshot clears it.
	Trace bool
	Used  States
	// Doubt says why Used may not be all that the runs depend on.
	Doubt string
}

// LearningOf returns that of the machine to which a store belongs.
func LearningOf(s *Store) *Learning { return &s.learning }

const runsArchive = "runs"

// RunsCache returns the place of the fault-free runs beside a file's snapshot.
func RunsCache(c Cache) Cache {
	c.File += "\x00" + runsArchive
	return c
}

const runsSummary = "summary"

// KeepRuns puts some entries of a folder into a [RunsCache], with a summary that can be read without unpacking them.
func KeepRuns(ctx context.Context, c Cache, m Manifest, summary []byte, folder string, entries []string) error {
	return withStore(c, func(s Store) error {
		if err := errors.Join(os.WriteFile(s.path(runsSummary), summary, 0o600), s.Save(ctx, runsArchive, folder, entries...)); err != nil {
			return err
		}
		return s.Keep(m, []string{runsSummary, runsArchive})
	})
}

// RunsSummary returns the summary that [KeepRuns] has kept.
func RunsSummary(k *Kept) ([]byte, error) { return fs.ReadFile(k.file, runsSummary) }

// RestoreRuns unpacks what [KeepRuns] has kept into a folder.
func RestoreRuns(ctx context.Context, k *Kept, folder string) error {
	return withStore(Cache{}, func(s Store) error {
		if err := s.Adopt(k, []string{runsArchive}); err != nil {
			return err
		}
		return s.Restore(ctx, runsArchive, folder)
	})
}

func withStore(c Cache, use func(Store) error) error {
	dir, err := os.MkdirTemp("", "mailproof-runs-")
	if err != nil {
		return err
	}
	return errors.Join(use(Store{Dir: dir, Cache: c, Prepared: new(Addresses)}), os.RemoveAll(dir))
}
