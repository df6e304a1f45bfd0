//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// decoy stands in for a socket of the machine, to learn whether a command has tried to reach that: most errors
// do not name the path. It does not listen, so the kernel refuses each connection, and notes the time of the access.
type decoy struct {
	path, file string // of the machine's socket, and of this one
	socket     *os.File
	tried      bool
}

var never = time.Unix(1, 0)

func (s *Sandbox) decoyDir() string { return filepath.Join(s.Dir, "sockets") }

// boundPath finds the paths in /proc/net/unix.
var boundPath = regexp.MustCompile(`(?m)^\S+(?: +\S+){6} (/.*)$`)

// machineSockets lists those that are bound in the network of the parent process, and in that of the first one.
func machineSockets() (paths []string) {
	for _, pid := range []int{os.Getppid(), 1} {
		table, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/unix", pid)) // without it, they are hidden all the same
		for _, found := range boundPath.FindAllSubmatch(table, -1) {
			paths = append(paths, string(found[1]))
		}
	}
	slices.Sort(paths)
	var sockets []string
	for _, path := range slices.Compact(paths) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil && IsSocket(resolved) {
			sockets = append(sockets, resolved)
		}
	}
	return sockets
}

// IsSocket reports whether a path leads to one.
func IsSocket(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeSocket
}

// addDecoy puts a link to a decoy in the place of a socket. A command can replace it with a socket of its own.
func (s *Sandbox) addDecoy(path string) error {
	if _, err := os.Lstat(s.Additions(path)); err == nil {
		return nil
	}
	if err := s.addFolder(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		return nil // it has just been removed
	}
	dir, err := os.Open(s.decoyDir())
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	name := strconv.Itoa(len(s.decoys))
	d := decoy{path: path, file: filepath.Join(s.decoyDir(), name), socket: os.NewFile(uintptr(fd), path)}
	s.decoys = append(s.decoys, d)
	shortPath := DescriptorPath(int(dir.Fd())) + "/" + name // an address has at most 107 bytes
	if err := unix.Bind(fd, &unix.SockaddrUnix{Name: shortPath}); err != nil {
		return os.NewSyscallError("bind", err)
	}
	return errors.Join(os.Chmod(d.file, 0o666), os.Chtimes(d.file, never, time.Now()), os.Symlink(d.file, s.Additions(path)))
}

// Refused lists the sockets of the machine to which a command has tried to connect. s may be nil or closed.
func (s *Sandbox) Refused() (paths []string) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range s.decoys {
		var stat unix.Stat_t
		if !s.closed && unix.Stat(d.file, &stat) == nil && time.Unix(stat.Atim.Unix()).After(never) {
			s.decoys[i].tried = true
		}
		if s.decoys[i].tried {
			paths = append(paths, d.path)
		}
	}
	return paths
}
