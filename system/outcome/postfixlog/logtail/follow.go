// Package logtail reads the lines of a log, from a stream or from a file that is rotated.
//
// [Follow] begins with the rotated files, and polls. It passes on the lines in the order in which one writer wrote
// them, and passes on a gap wherever lines may be missing:
//
//   - A renamed file stays open, because the writer goes on with it until the writer reopens the log.
//   - A file is recognised by its first bytes, so a file is read once although it is renamed, copied or compressed.
//   - A rotation that copies and truncates can lose the lines that are written between those two steps.
//
// It must not know the format of the lines.
package logtail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"mailproof/system/platform/retry"
)

const (
	pollInterval = 100 * time.Millisecond
	// maxFailedScans is how often in a row the files may be unreadable. logrotate creates a file before it sets
	// the file's owner and mode.
	maxFailedScans = 30
	// closeAfter is how long a rotated file stays open after the writer has moved on to a newer file.
	closeAfter = time.Hour
)

// Check returns an error unless the log can be followed. The log may be missing if it was just rotated.
func Check(path string) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if rotated, _ := listRotated(path); len(rotated) > 0 {
			return nil
		}
		return fmt.Errorf("%w: check the path, and that the mail server writes to it", err)
	}
	if err != nil {
		return withRemedy(err)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: name the file that the mail server writes", path)
	}
	if isCompressed(path) {
		return fmt.Errorf("%s is compressed, so it cannot be followed: omit --follow, or name the file that the mail server writes", path)
	}
	return nil
}

func withRemedy(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: let user %d read the log, its folder and its rotated files, and let the rotation create "+
			"the log with that permission", err, os.Geteuid())
	}
	return err
}

// Follow passes on the lines of the rotated files and of the log, and then each new line, until ctx ends.
func Follow(ctx context.Context, path string, consume Consumer) error {
	if err := Check(path); err != nil {
		return err
	}
	f := newFollower(path, consume)
	defer f.close()
	for {
		if err := f.poll(time.Now()); err != nil {
			return withRemedy(err)
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

type follower struct {
	path    string
	consume Consumer
	buffer  []byte

	files []*logFile // the oldest first
	live  *logFile   // the file at path; nil while there is none
	found int        // how many files were ever in files

	// The last scan found these files.
	liveInfo    fs.FileInfo
	rotated     []entry
	scannedAt   time.Time
	mustScan    bool
	failedScans int
}

func newFollower(path string, consume Consumer) *follower {
	return &follower{path: path, consume: consume, buffer: make([]byte, tailSize+chunkSize), mustScan: true}
}

func (f *follower) close() {
	for _, file := range f.files {
		file.close()
	}
}

// poll passes on what is new. It reads nothing while it does not know which files there are.
func (f *follower) poll(now time.Time) error {
	err := f.scan(now)
	if err == nil {
		f.failedScans = 0
		return f.read(now)
	}
	if errors.Is(err, errRotating) {
		return nil
	}
	f.failedScans++
	// A reader that cannot start must not seem to be running.
	isStart := f.scannedAt.IsZero() && !errors.Is(err, fs.ErrNotExist)
	if f.failedScans < maxFailedScans && !isStart {
		return nil
	}
	return err
}

func (f *follower) read(now time.Time) error {
	// The newest file is measured first. Whatever was written before its last line is then within the older files' sizes.
	infos := make([]fs.FileInfo, len(f.files))
	for i, file := range slices.Backward(f.files) {
		if file.handle == nil {
			continue
		}
		info, err := file.handle.Stat()
		if err != nil {
			return err
		}
		infos[i] = info
	}
	for i, file := range f.files {
		err := f.readFile(i, infos[i], now)
		if errors.Is(err, errTruncated) {
			f.detach(file)
			return nil
		}
		if err != nil {
			return err
		}
		if file.gapAfter != "" {
			if err := f.consume(Line{Gap: file.gapAfter}); err != nil {
				return err
			}
			file.gapAfter = ""
		}
	}
	f.closeQuietFiles(infos, now)
	return nil
}

// readFile reads files[i] up to the size in info, which is nil if the file is closed.
func (f *follower) readFile(i int, info fs.FileInfo, now time.Time) error {
	file := f.files[i]
	if info == nil {
		return nil
	}
	if file.offset == 0 && info.Size() > 0 {
		if err := f.endLines(f.files[:i]); err != nil {
			return err
		}
	}
	if file.handle.compression != "" {
		return file.readCompressed()
	}
	return file.readPlain(info.Size(), now, f.buffer)
}

// endLines passes on the unfinished last lines of older files, as a crash or a full disk leaves them.
func (f *follower) endLines(older []*logFile) error {
	for _, file := range older {
		if len(file.lines.partial) == 0 {
			continue
		}
		if err := file.lines.flush(); err != nil {
			return err
		}
		if err := f.consume(Line{Gap: "a rotated file ends within a line"}); err != nil {
			return err
		}
	}
	return nil
}

// detach closes a file that was truncated. The next scan looks for a copy that has the rest of its text.
func (f *follower) detach(file *logFile) {
	file.close()
	file.gapAfter = gapTruncated
	f.mustScan = true
	if file == f.live {
		f.live = nil
	} else {
		file.head = nil // a copy of it cannot be told from the file itself
	}
}

// closeQuietFiles frees the disk space of deleted files. A scan opens a file again if the file grows.
func (f *follower) closeQuietFiles(infos []fs.FileInfo, now time.Time) {
	var newerWrite time.Time
	for i, file := range slices.Backward(f.files) {
		isUnusedLog := file == f.live && file.offset == 0
		if file.handle == nil || isUnusedLog {
			continue
		}
		written := infos[i].ModTime()
		hasMovedOn := newerWrite.After(written) && file != f.live
		if hasMovedOn && now.Sub(written) > closeAfter {
			file.close()
		}
		if written.After(newerWrite) {
			newerWrite = written
		}
	}
}
