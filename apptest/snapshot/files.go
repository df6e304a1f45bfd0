//go:build linux

package snapshot

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// The suffixes with which a path stands for a folder's names, or for all that is below it.
const (
	Names = "/"
	Tree  = "/**"
)

// maxEntries limits the time to look at a folder.
var maxEntries = 1_000_000

var errTooLarge = fmt.Errorf("the folder has more than %d files", maxEntries)

// unknown is the state of a tree with more than [maxEntries] files. It always counts as changed.
const unknown = "unknown"

// States maps paths to what is there. A file counts as unchanged while its size, mode, mtime and ctime are.
type States map[string]string

// Add notes what is at a path now.
func (s States) Add(path string) { s[path] = state(path) }

// Changed returns a path at which there is something else now, or "".
func (s States) Changed() string {
	for _, path := range slices.Sorted(maps.Keys(s)) {
		if !OfMachine(path) && (s[path] == unknown || state(path) != s[path]) {
			return filepath.Clean(strings.TrimSuffix(path, Tree))
		}
	}
	return ""
}

var machineFile = regexp.MustCompile(`^/etc/(ld\.so\.cache|passwd|group|hosts|hostname|resolv\.conf|nsswitch\.conf|mime\.types|mailcap)$|` +
	`^/(etc/ssl/certs|var/cache/(fontconfig|ldconfig)|run/(systemd|NetworkManager|resolvconf))/`)

// OfMachine reports whether nearly every program reads a file, and any installed package or new network rewrites it.
func OfMachine(path string) bool { return machineFile.MatchString(path) }

func state(path string) string {
	if folder, ok := strings.CutSuffix(path, Tree); ok {
		sum, err := digestTree(folder, func(path string) bool { return Incidental(filepath.Base(path)) }, true, new(int))
		if err != nil {
			return unknown
		}
		return sum
	}
	if strings.HasSuffix(path, Names) {
		entries, _ := os.ReadDir(path) // none, if it is gone
		var names []string
		for _, e := range entries {
			if !Incidental(e.Name()) {
				names = append(names, e.Name())
			}
		}
		return Digest(names...)
	}
	info, err := os.Lstat(path)
	if err == nil {
		return describe(path, info)
	}
	if strings.Contains(path, "*") { // a shell passes on a pattern that matches nothing: rm -f /tmp/shop*.db
		matches, _ := filepath.Glob(path)
		return strings.Join(matches, "\x00")
	}
	return ""
}

func describe(path string, info fs.FileInfo) string {
	switch info.Mode().Type() {
	case 0:
		return fmt.Sprintf("%d %o %d %d", info.Size(), info.Mode(), info.ModTime().UnixNano(), info.Sys().(*syscall.Stat_t).Ctim.Nano())
	case fs.ModeSymlink:
		target, _ := os.Readlink(path)
		return "link to " + target
	}
	return info.Mode().Type().String()
}

// Digest is a hash of some texts.
func Digest(texts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}

var (
	// Report matches the name of a folder of mailproof's reports.
	Report     = regexp.MustCompile(`^\d{8}-\d{6}-\d+$`)
	swapSuffix = []string{".swp", ".swo", ".swx", "~", "#"}
)

// Incidental reports whether a name is that of a log, a report, Python's bytecode, or an editor's temporary file.
func Incidental(name string) bool {
	isSwap := strings.HasPrefix(name, ".#") || slices.ContainsFunc(swapSuffix, func(s string) bool { return strings.HasSuffix(name, s) })
	return isSwap || strings.HasSuffix(name, ".log") || name == "nohup.out" || name == "__pycache__" || Report.MatchString(name)
}

// Folder returns a digest of each entry of a folder, with all the files below it, except where skip accepts the path.
// It reads no file, and follows no link.
func Folder(dir string, skip func(path string) bool) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	sums, seen := map[string]string{}, 0
	for _, e := range entries {
		sum, err := digestTree(filepath.Join(dir, e.Name()), skip, false, &seen)
		if err != nil {
			return nil, err
		}
		if sum != "" {
			sums[e.Name()] = sum
		}
	}
	return sums, nil
}

// digestTree returns "" if nothing is there. Without folders, an empty one is nothing.
func digestTree(root string, skip func(path string) bool, folders bool, seen *int) (string, error) {
	hash, empty := sha256.New(), true
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if *seen++; *seen > maxEntries {
			return errTooLarge
		}
		switch skipped := skip(path); {
		case err != nil: // it is gone, or another user's
		case skipped && entry.IsDir():
			return fs.SkipDir
		case skipped, entry.IsDir() && !folders:
		default:
			if info, err := entry.Info(); err == nil {
				empty = false
				_, err = io.WriteString(hash, path+"\x00"+describe(path, info)+"\x00")
				return err
			}
		}
		return nil
	})
	if empty {
		return "", err
	}
	return fmt.Sprintf("%.16x", hash.Sum(nil)), err
}
