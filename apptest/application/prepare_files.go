//go:build linux

package application

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application/internal/sandbox"
	"mailproof/apptest/application/internal/trace"
	"mailproof/apptest/snapshot"
)

var (
	harmlessSocket = regexp.MustCompile(`/nscd/|/systemd/|/sss/|^/dev/log$`)
	// toolState matches the paths of caches, logs and statistics, which tools change as they like.
	toolState = regexp.MustCompile(`(?i)cache|/(_?logs?|\.npm|\.gradle|configstore|telemetry|hsperfdata_[^/]*)(/|$)|\.(log|out|err)$`)
)

// usedFiles is what prepare has done with files that are in no snapshot.
type usedFiles struct {
	// outside has the shared paths that it may reset: the files that it wrote or missed, and the folders that it listed.
	// While they stay as it left them, running it again would change nothing.
	outside snapshot.States
	// inputs has all on which its result may depend, such as libraries.
	inputs  snapshot.States
	written map[string]bool // of these
	edited  string          // an input that another program changed while it ran
	socket  string          // of a server outside the test
}

// filesUsed sorts the paths of a trace: of prepare, or of a fault-free run.
func (pr *preparer) filesUsed(paths map[string]trace.Use, began time.Time) usedFiles {
	u := usedFiles{outside: snapshot.States{}, inputs: snapshot.States{}, written: map[string]bool{}}
	folder := realPaths(pr.file.Dir)
	// Every program makes files in these, so their lists say nothing.
	shared := slices.Concat(realPaths("/tmp", "/var/tmp", "/dev/shm", os.TempDir(), os.Getenv("HOME")), folder)
	own := pr.workspace.ownPaths()
	for path, use := range pr.resolve(paths) {
		inFolder := insideAny(folder, path)
		isDevice := sandbox.Inside("/dev", path) && !sandbox.Inside("/dev/shm", path)
		isReal := insideAny(pr.workspace.shared, path)
		isOwn := insideAny(own, path) || isDevice
		if use&(trace.Connect|trace.Bind) == trace.Connect && isReal && !harmlessSocket.MatchString(path) {
			u.socket = path
		}
		isLog := use&(trace.Append|trace.Write) == trace.Append
		if isOwn || isLog || snapshot.OfMachine(path) || slices.ContainsFunc(strings.Split(path, "/"), snapshot.Incidental) {
			continue
		}
		info, missing := os.Lstat(path)
		isFolder, isWritten := missing == nil && info.IsDir(), use&(trace.Write|trace.Bind) != 0
		isShared := slices.ContainsFunc(shared, func(dir string) bool { return sandbox.Inside(path, dir) })
		switch {
		case isShared:
			continue
		case isFolder && isWritten && !inFolder:
			path += snapshot.Tree
		case isFolder && use&trace.List != 0:
			path += snapshot.Names
		case missing == nil && !isWritten:
			u.inputs.Add(path)
			if info.Mode().IsRegular() && info.ModTime().After(began) && info.ModTime().Before(time.Now()) && !inFolder && !toolState.MatchString(path) {
				u.edited = path
			}
			continue
		}
		if toolState.MatchString(belowAny(shared, path)) {
			continue
		}
		if u.inputs.Add(path); isReal { // no run changes any other
			u.outside[path], u.written[path] = u.inputs[path], isWritten
		}
	}
	return u
}

func insideAny(folders []string, path string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return sandbox.Inside(folder, path) })
}

// belowAny cuts the longest of these folders from a path, so that their own names do not count.
func belowAny(folders []string, path string) string {
	shortest := path
	for _, folder := range folders {
		if rest := strings.TrimPrefix(path, folder); sandbox.Inside(folder, path) && len(rest) < len(shortest) {
			shortest = rest
		}
	}
	return shortest
}

// realPaths has each one that exists, once.
func realPaths(paths ...string) (found []string) {
	for _, path := range paths {
		if resolved, err := realPath(path); path != "" && err == nil && !slices.Contains(found, resolved) {
			found = append(found, resolved)
		}
	}
	return found
}

// resolve follows the links in paths as the run's commands see them, and adds each link as read.
// Unlike [filepath.EvalSymlinks], it accepts a path that does not exist.
func (pr *preparer) resolve(paths map[string]trace.Use) map[string]trace.Use {
	const maxLinks = 40
	resolved := map[string]trace.Use{}
	known := map[string]string{"": "/"}
	var follow func(path string, links int) string
	follow = func(path string, links int) string {
		if found, ok := known[path]; ok {
			return found
		}
		slash := strings.LastIndexByte(path, '/')
		parent := follow(path[:slash], links)
		found := filepath.Join(parent, path[slash+1:])
		// The links of /proc would be those of this process.
		if target, err := pr.workspace.sandbox.Readlink(found); err == nil && links < maxLinks && !sandbox.Inside("/proc", found) {
			if resolved[found] |= trace.Read; !filepath.IsAbs(target) {
				target = parent + "/" + target
			}
			found = follow(target, links+1)
		}
		known[path] = found
		return found
	}
	for path, use := range paths {
		if use&trace.Replace != 0 {
			slash := strings.LastIndexByte(path, '/')
			name := filepath.Join(follow(path[:slash], 0), path[slash+1:])
			resolved[name] |= trace.Write
		}
		if use != trace.Replace {
			found := follow(path, 0)
			resolved[found] |= use
		}
	}
	return resolved
}
