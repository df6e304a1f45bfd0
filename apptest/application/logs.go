//go:build linux

package application

import (
	"errors"
	"io"
	"io/fs"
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

// Logs finds the log files that the application writes, and keeps them when its folder is thrown away.
type Logs struct {
	file      File
	workspace *Workspace
}

// keepWritten saves what would end with the scratch folder: the logs in the application's folder go
// to "written", and the files of $RUN_DIR to "data". Logs come first.
func (l *Logs) keepWritten() (err error) {
	if l.workspace.scratch == "" {
		return nil
	}
	room := int64(mostKeptTotal)
	changes := l.workspace.changes()
	paths := slices.Concat(l.changed(), logsIn(l.workspace.runDir()), filesIn(l.workspace.runDir(), func(name string) bool { return !isLog(name) }))
	for _, path := range paths[:min(len(paths), mostKeptFiles)] {
		name, inFolder := strings.CutPrefix(path, changes+"/")
		earlier := filepath.Join(l.file.Dir, name)
		to := filepath.Join(l.workspace.dir, "written", name)
		if !inFolder {
			name = strings.TrimPrefix(path, l.workspace.runDir()+"/")
			earlier = ""
			to = filepath.Join(l.workspace.keptData(), name)
		}
		n, failed := keep(path, earlier, to, isLog(name))
		if room, err = room-n, errors.Join(err, failed); room <= 0 {
			break
		}
	}
	return err
}

// WrittenLog is a log file that the application writes in its folder or in $RUN_DIR.
type WrittenLog struct {
	Name string // that it has in the folder of the run, once that has ended
	Path string // where it is now
	// Start is where it goes on behind what it held before the run.
	Start int64
}

// Written lists those that exist now.
func (l *Logs) Written() (all []WrittenLog) {
	for _, path := range l.changed() {
		name := strings.TrimPrefix(path, l.workspace.changes()+"/")
		if file, err := os.Open(path); err == nil {
			all = append(all, WrittenLog{"written/" + name, path, added(file, filepath.Join(l.file.Dir, name))})
			_ = file.Close() // it was only read
		}
	}
	for _, path := range filesIn(l.workspace.runDir(), func(name string) bool { return filepath.Ext(name) == ".log" }) {
		all = append(all, WrittenLog{Name: "data/" + strings.TrimPrefix(path, l.workspace.runDir()+"/"), Path: path})
	}
	return all
}

func isLog(name string) bool { return logName.MatchString(name) && !strings.HasSuffix(name, ".pyc") }

// keep copies a file. Of a log it copies only the end, and only what was added to the earlier
// one; another file that is too large is left out.
func keep(from, earlier, to string, log bool) (int64, error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, nil // it is gone, or belongs to another user
	}
	defer func() { _ = in.Close() }()
	info, err := in.Stat()
	if err != nil || !log && info.Size() > mostKeptBytes {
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
func logsIn(dir string) []string { return filesIn(dir, isLog) }

// changed lists the logs that the run has written in the application's folder. A copy also has the others.
func (l *Logs) changed() []string {
	if l.workspace.scratch == "" {
		return nil
	}
	return filesIn(l.workspace.changes(), func(name string) bool {
		if !isLog(name) {
			return false
		}
		now, gone := os.Stat(filepath.Join(l.workspace.changes(), name))
		before, isNew := os.Stat(filepath.Join(l.file.Dir, name))
		return gone == nil && (isNew != nil || !now.ModTime().Equal(before.ModTime()) || now.Size() != before.Size())
	})
}

// filesIn lists some of the files below a folder. It leaves out links and what cannot be read.
func filesIn(dir string, include func(name string) bool) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if name, _ := filepath.Rel(dir, path); err == nil && entry.Type().IsRegular() && include(name) {
			paths = append(paths, path)
		}
		if len(paths) == mostKeptFiles {
			return fs.SkipAll
		}
		return nil
	})
	return paths
}

// tails are the ends of the run's logs.
func (l *Logs) tails() (tails []string) {
	const searched = 16 << 10
	for _, path := range slices.Concat(logsIn(l.workspace.dir), logsIn(l.workspace.runDir()), l.changed()) {
		text, size := tail(path, searched)
		if name, ok := strings.CutPrefix(path, l.workspace.changes()+"/"); ok { // not what it said before the test
			if f, err := os.Open(path); err == nil {
				text, _ = tail(path, min(searched, max(0, size-added(f, filepath.Join(l.file.Dir, name)))))
				_ = f.Close()
			}
		}
		tails = append(tails, text)
	}
	return tails
}
