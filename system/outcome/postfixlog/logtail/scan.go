package logtail

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"
)

const (
	gapTruncated = "the log was truncated, as logrotate's copytruncate does"
	// maxOverlap is how long a writer that is told to reopen the log may go on writing to the renamed file.
	maxOverlap = 2 * time.Second
	// minRotationInterval is less than the time between any two rotations.
	minRotationInterval = time.Second
)

var errRotating = errors.New("the files changed while they were opened")

// snapshot has the log and its rotated files as they were at one moment.
type snapshot struct {
	live    *handle // nil if there is none
	rotated []*handle
	heads   [][]byte // of rotated
}

// release closes the files that nobody has taken.
func (s *snapshot) release() {
	s.live.release()
	for _, h := range s.rotated {
		h.release()
	}
}

// scan brings files up to date with the folder.
func (f *follower) scan(now time.Time) error {
	live, rotated, err := f.list()
	if err != nil {
		return err
	}
	if f.mustScan || !f.isLive(live) || !slices.EqualFunc(rotated, f.rotated, entry.isUnchanged) {
		s := &snapshot{}
		defer s.release()
		if err := f.open(s, live, rotated); err != nil {
			return err
		}
		if err := f.refreshHeads(); err != nil {
			return err
		}
		f.adopt(s, rotated, now)
		f.rotated = rotated
		f.mustScan = false
	}
	f.scannedAt = now
	return nil
}

// list returns a nil live if the log is missing, as it is between a rotation and the next line.
func (f *follower) list() (live fs.FileInfo, rotated []entry, err error) {
	live, err = os.Stat(f.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	rotated, err = listRotated(f.path)
	return live, rotated, err
}

func (f *follower) isLive(info fs.FileInfo) bool {
	if f.live == nil {
		return info == nil
	}
	return os.SameFile(info, f.live.handle.info)
}

// open fills a snapshot with the listed files. It fails if a rotation has renamed any of them meanwhile.
func (f *follower) open(s *snapshot, live fs.FileInfo, rotated []entry) (err error) {
	if live != nil {
		s.live, err = openHandle(f.path, "")
		if err != nil {
			return err
		}
	}
	for _, e := range rotated {
		h, err := openHandle(e.path, e.compression)
		if err != nil {
			return err
		}
		s.rotated = append(s.rotated, h)
		head, err := h.readHead()
		if err != nil {
			return err
		}
		s.heads = append(s.heads, head)
	}
	liveNow, rotatedNow, err := f.list()
	if err != nil {
		return err
	}
	isSame := func(a, b entry) bool { return a.path == b.path && os.SameFile(a.info, b.info) }
	staysMissing := live == nil && liveNow == nil
	hasSameLog := staysMissing || os.SameFile(live, liveNow)
	if !hasSameLog || !slices.EqualFunc(rotated, rotatedNow, isSame) {
		return errRotating
	}
	return nil
}

// refreshHeads follows open, so that no head is shorter than the head of the file's copy.
func (f *follower) refreshHeads() error {
	for _, file := range f.files {
		err := file.refreshHead()
		if errors.Is(err, errTruncated) {
			f.detach(file)
			return errRotating // the snapshot may lack the copy
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adopt takes the files of a snapshot that have unread text, and forgets the files that are gone.
func (f *follower) adopt(s *snapshot, rotated []entry, now time.Time) {
	var live fs.FileInfo
	if s.live != nil {
		live = s.live.info
	}
	listed := f.adoptRotated(s, rotated, os.SameFile(live, f.liveInfo))
	f.liveInfo = live
	if f.live != nil && !f.isLive(live) {
		if !listed[f.live] && now.Sub(f.scannedAt) > minRotationInterval {
			f.live.gapAfter = "the log was moved away or deleted while it was not being read"
		}
		f.live = nil
	}
	if f.live == nil && s.live != nil {
		f.live = f.recognize(s.live, nil) // a rotation may have been undone
	}
	if f.live == nil && s.live != nil {
		f.live = f.add()
		f.live.handle = s.live
		s.live = nil
	}
	f.files = slices.DeleteFunc(f.files, func(file *logFile) bool {
		return file.handle == nil && file.gapAfter == "" && !listed[file]
	})
}

// adoptRotated returns the files that are among the rotated ones. isSameLog says that the log was not renamed since
// the last scan, so that a new rotated file is a copy.
func (f *follower) adoptRotated(s *snapshot, rotated []entry, isSameLog bool) map[*logFile]bool {
	listed := map[*logFile]bool{}
	for i, h := range s.rotated {
		file := f.recognize(h, s.heads[i])
		if file == nil && len(s.heads[i]) == 0 && f.wasListed(h) {
			continue
		}
		isNew := file == nil
		if isNew {
			file = f.add()
			file.head = s.heads[i]
			file.gapAfter = gapAfter(h, s.live, rotated[i:])
		}
		if isNew && isSameLog {
			file.gapAfter = gapTruncated
			f.moveLiveToEnd()
		}
		listed[file] = true
		mayHaveMore := isNew || h.compression != "" || h.info.Size() > file.offset
		if file.handle == nil && !file.isFinal && mayHaveMore {
			file.handle = h
			s.rotated[i] = nil
		}
	}
	return listed
}

// moveLiveToEnd puts the log behind a copy of it. The log's truncation shows no sign if the log was last seen empty.
func (f *follower) moveLiveToEnd() {
	if i := slices.Index(f.files, f.live); i >= 0 {
		f.files = append(slices.Delete(f.files, i, i+1), f.live)
	}
}

// wasListed reports that an earlier scan has seen an empty file, which has no text by which to recognise it.
// Compressing a file keeps its modification time.
func (f *follower) wasListed(h *handle) bool {
	return slices.ContainsFunc(f.rotated, func(e entry) bool { return e.info.ModTime().Unix() == h.info.ModTime().Unix() })
}

// recognize returns the known file that an open file is, or is a copy of. It returns nil for a new file.
func (f *follower) recognize(h *handle, head []byte) *logFile {
	for _, file := range f.files {
		isSame := file.handle != nil && os.SameFile(file.handle.info, h.info)
		if isSame || file.hasText(head) {
			return file
		}
	}
	return nil
}

func (f *follower) add() *logFile {
	f.found++
	file := &logFile{lines: splitter{consume: f.consume, origin: Line{File: f.found}}}
	f.files = append(f.files, file)
	return file
}

// gapAfter says why lines may be missing after a file whose rotation was not seen. The file is the first of entries.
func gapAfter(file, live *handle, entries []entry) string {
	nextNumber := 0
	if len(entries) > 1 {
		nextNumber = entries[1].number()
	}
	if entries[0].number() > nextNumber+1 {
		return "the rotated file after " + file.Name() + " is missing"
	}
	if live == nil {
		return ""
	}
	// A log that was renamed is older than its successor. Compressing a file keeps only its modification time.
	logCreated, isKnown := live.birth()
	created, _ := file.birth()
	if file.compression != "" {
		created = file.info.ModTime().Add(-maxOverlap)
	}
	switch {
	case !isKnown:
		return "the file system does not show whether " + file.Name() + " was renamed, or copied before the log was truncated"
	case created.After(logCreated):
		return gapTruncated
	}
	return ""
}
