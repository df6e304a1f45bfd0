package application

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Limits of what is kept of the files that one run wrote.
const (
	mostKeptFiles = 200
	mostKeptBytes = 8 << 20 // of each file
	mostKeptTotal = 64 << 20
)

var logName = regexp.MustCompile(`(?i)(^|/)logs?/|(^|[/._-])(mail)?log(\.\w+)?$|\.(out|err)$`)

// keepWritten saves what would end with the overlay: the application's logs go to the folder
// "written", and the files of $RUN_DIR to their real place.
func (s *System) keepWritten() error {
	if s.scratch == "" {
		return nil
	}
	changes := filepath.Join(s.scratch, "changes")
	data, covered := below(s.file.Dir, s.runDir())
	logs := map[string]string{}
	others := map[string]string{}
	_ = filepath.WalkDir(changes, func(path string, entry fs.DirEntry, err error) error {
		name, _ := filepath.Rel(changes, path)
		inData, isData := strings.CutPrefix(name, data+"/")
		switch isData = isData && covered; {
		case err != nil || !entry.Type().IsRegular(): // what cannot be read, a link, or the mark of a removed file
		case isData && logName.MatchString(inData):
			logs[name] = filepath.Join(s.runDir(), inData)
		case isData:
			others[name] = filepath.Join(s.runDir(), inData)
		case logName.MatchString(name) && !strings.HasSuffix(name, ".pyc"):
			logs[name] = filepath.Join(s.dir, "written", name)
		}
		return nil
	})
	var err error
	files, room := 0, int64(mostKeptTotal)
	for i, group := range []map[string]string{logs, others} {
		for _, name := range slices.Sorted(maps.Keys(group)) {
			if files++; files > mostKeptFiles || room <= 0 {
				return err
			}
			earlier := filepath.Join(s.file.Dir, name)
			if strings.HasPrefix(name, data+"/") {
				earlier = ""
			}
			n, failed := keep(filepath.Join(changes, name), earlier, group[name], i == 0)
			room, err = room-n, errors.Join(err, failed)
		}
	}
	return err
}

// keep copies a file. Of a log it copies only the end, and only what was added to the earlier
// one; another file that is too large is left out.
func keep(from, earlier, to string, isLog bool) (int64, error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, nil // it is gone, or belongs to another user
	}
	defer func() { _ = in.Close() }()
	info, err := in.Stat()
	if err != nil || !isLog && info.Size() > mostKeptBytes {
		return 0, err
	}
	start := max(0, info.Size()-mostKeptBytes, added(in, earlier))
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return 0, err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode().Perm()|0o600)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(out, io.NewSectionReader(in, start, mostKeptBytes))
	return n, errors.Join(err, out.Close())
}

// added is where a file goes on behind the earlier one, 0 if it was written anew.
func added(file *os.File, earlier string) int64 {
	old, size := tail(earlier, 1<<10)
	same := make([]byte, len(old))
	if _, err := file.ReadAt(same, size-int64(len(old))); err != nil || string(same) != old {
		return 0
	}
	return size
}

// tail returns the last n bytes of a file and its size, or nothing.
func tail(path string, n int64) (text string, size int64) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	if size == 0 {
		return "", 0
	}
	f, err := os.Open(path)
	if err != nil {
		return "", 0
	}
	defer func() { _ = f.Close() }()
	b := make([]byte, min(n, size))
	read, _ := f.ReadAt(b, size-int64(len(b)))
	return string(b[:read]), size
}

// logsIn lists the logs below a folder.
func logsIn(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if name, _ := filepath.Rel(dir, path); err == nil && entry.Type().IsRegular() && logName.MatchString(name) {
			paths = append(paths, path)
		}
		if len(paths) == mostKeptFiles {
			return fs.SkipAll
		}
		return nil
	})
	return paths
}
