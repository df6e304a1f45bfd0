//go:build linux

package snapshot

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// Soon is how far ahead a stored time may pass during a test. Later runs would find it expired.
const Soon = time.Hour

// HasDeadline reports whether data holds a time as text that comes [Soon], in UTC or in the local zone.
func HasDeadline(data []byte, now time.Time) bool {
	for _, now := range []time.Time{now.UTC(), now.Local()} {
		from, to := now.Format(time.DateTime), now.Add(Soon).Format(time.DateTime)
		for _, day := range slices.Compact([]string{from[:len(time.DateOnly)], to[:len(time.DateOnly)]}) {
			for _, rest := range bytes.Split(data, []byte(day))[1:] {
				at := day + strings.Replace(string(rest[:min(len(rest), 1+len(time.TimeOnly))]), "T", " ", 1)
				if _, err := time.Parse(time.DateTime, at); err == nil && from < at && at <= to {
					return true
				}
			}
		}
	}
	return false
}

// noState matches the names of mailproof's own folders, hidden files, caches, libraries and logs.
var noState = regexp.MustCompile(`(?i)^(mailproof-|mp-|\d{8}-\d{6}-\d+$|\.|node_modules$|go-build|hsperfdata_|PostgreSQL\.\d+$|logs?$)|cache|\.(log|out|err)$`)

// WatchFiles notes what was changed below the roots since some time, except below skip. changed returns
// one of these that has changed again, "" if none has: that is how resetting the state of a run looks.
func WatchFiles(roots, skip []string, since time.Time) (changed func() string) {
	const mostEntries = 5000 // below each root, the nearest first
	recent := map[string]fs.FileInfo{}
	for _, root := range roots {
		for next, i := []string{root}, 0; i < min(len(next), mostEntries); i++ {
			info, err := os.Lstat(next[i])
			if err != nil || slices.Contains(skip, next[i]) {
				continue
			}
			if info.ModTime().After(since) && (info.Mode().IsRegular() || info.IsDir() && !slices.Contains(roots, next[i])) {
				recent[next[i]] = info
			}
			if info.IsDir() && len(next) < mostEntries {
				entries, _ := os.ReadDir(next[i]) // it may be another user's
				for _, e := range entries {
					if !noState.MatchString(e.Name()) {
						next = append(next, filepath.Join(next[i], e.Name()))
					}
				}
			}
		}
	}
	return func() string {
		for _, path := range slices.Backward(slices.Sorted(maps.Keys(recent))) { // a file before its folder
			if now, err := os.Lstat(path); err != nil || !now.ModTime().Equal(recent[path].ModTime()) {
				return path
			}
		}
		return ""
	}
}

var harmlessSocket = regexp.MustCompile(`/mailproof-|/nscd/|/systemd/|/sss/|^/dev/log$`)

// WatchSockets looks for connections to a server outside this network, which only a socket file can
// reach. stop returns its path, "" if none was seen.
func WatchSockets() (stop func() string) {
	result := make(chan string)
	go func() {
		found := outsideSocket()
		for ticks := time.Tick(5 * time.Millisecond); ; {
			select {
			case result <- found:
				return
			case <-ticks:
				if found == "" {
					found = outsideSocket()
				}
			}
		}
	}()
	return func() string { return <-result }
}

// outsideSocket relies on the kernel listing both ends of a connection in the network of the client.
func outsideSocket() string {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return ""
	}
	sockets, err := proc.NetUNIX()
	if err != nil {
		return ""
	}
	for _, s := range sockets.Rows {
		listens := func(l *procfs.NetUNIXLine) bool { return l.Path == s.Path && l.Flags != 0 }
		if filepath.IsAbs(s.Path) && !harmlessSocket.MatchString(s.Path) && !slices.ContainsFunc(sockets.Rows, listens) {
			return s.Path
		}
	}
	return ""
}

// Guarded counts the grandchildren of this process: what its guardian has started or adopted.
func Guarded() (n int) {
	all, _ := procfs.AllProcs()
	parents := map[int]int{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.State != "Z" {
			parents[p.PID] = stat.PPID
		}
	}
	for _, parent := range parents {
		if parents[parent] == os.Getpid() {
			n++
		}
	}
	return n
}
