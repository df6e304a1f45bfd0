package apptest

import (
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/internal/apptest/record"
)

// maxLogBytes is how much of the end of each log is read.
const maxLogBytes = 4 << 20

// readLogs returns what the application has logged in a run: the output of its processes and the logs that it wrote.
// The orders' output counts only without processes, because it is otherwise that of a client.
func (t *trial) readLogs(dir string) map[string]string {
	names := []string{"order.log", "workload.log"}
	if len(t.Processes()) > 0 {
		names = nil
	}
	for _, p := range t.Processes() {
		isServer := slices.ContainsFunc(t.tester.learned.Servers, func(server string) bool { return strings.HasPrefix(p.Name(), server+"-") })
		if !isServer {
			names = append(names, p.Name()+".log")
		}
	}
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error { // it returns no error
		isLog := strings.HasPrefix(name, "written/") || strings.HasPrefix(name, "data/") && path.Ext(name) == ".log"
		if err == nil && isLog && entry.Type().IsRegular() {
			names = append(names, name)
		}
		return nil
	})
	logs := map[string]string{}
	for _, name := range names {
		logs[name] = endOf(filepath.Join(dir, name))
	}
	return logs
}

// endOf returns the end of a log, "" if it cannot be read.
func endOf(file string) string {
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	_, _ = f.Seek(-maxLogBytes, io.SeekEnd) // it fails for a shorter one, which is read whole
	text, _ := io.ReadAll(io.LimitReader(f, maxLogBytes))
	return string(text)
}

// noteLogs keeps the usual lines of a fault-free run, and the most frequent new line of any other.
func (t *trial) noteLogs(dir string, r *record.Record) {
	if logs := t.readLogs(dir); t.how == learning {
		r.LogShapes = record.LogShapes(logs)
	} else {
		r.NewLogLine = record.NewLogLine(logs, t.tester.learned.Runs)
	}
}
