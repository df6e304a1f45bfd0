//go:build linux

// Package sandbox builds the file system in which the commands of one run work. It has all of the
// machine's files at their usual paths, each mount behind an overlay. So a write ends with the run, and
// a socket or a named pipe leads to no program of the machine, because the kernel finds those by their inode.
//
// The commands have processes of their own too: see [Commands].
//
// Where the kernel refuses an overlay, see [Sandbox.rebuild] and [Sandbox.showReadOnly].
//
// It guards against mistakes. A command that is out to leave it can.
package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Config describes a sandbox. All paths are absolute, and have no links.
type Config struct {
	// Dir is an empty folder in memory.
	Dir string
	// Changes keeps what the commands write, and may hold what those of an earlier sandbox wrote.
	// Work is an empty folder beside it. Options are those of an overlay on their file system.
	Changes, Work, Options string
	// Memo is a folder in which the sandboxes of one test keep what is slow to find out.
	Memo string
	// Used are paths near which the commands are likely to write.
	Used []string
}

// Bind shows Source at Target, without a layer.
type Bind struct {
	Source, Target string
	ReadOnly       bool
}

// Sandbox is a set of namespaces, which exist until it is closed and its commands have ended.
type Sandbox struct {
	Config
	// ReadOnly are the folders and files for which no layer was possible.
	ReadOnly []string

	mounts     map[string]string // the type of each mount of the machine, by its path
	binds      []Bind
	decoys     []decoy
	copied     int64           // bytes of the machine's files
	layers     map[string]bool // the folders of Changes that are in use
	root       *os.Root
	namespaces namespaces

	mu     sync.Mutex // for what a decoy has seen
	closed bool
}

// New prepares a sandbox in which no socket of the machine answers, except those at or below shared.
func New(c Config, shared []string) (*Sandbox, error) {
	s := &Sandbox{Config: c, layers: map[string]bool{}, namespaces: namespaces{}}
	for _, dir := range []string{s.Additions("/"), s.target("/"), s.decoyDir(), s.Changes, s.Work} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return s, err
		}
	}
	for _, path := range machineSockets() {
		if insideAny(shared, path) {
			continue
		}
		if err := s.addDecoy(path); err != nil {
			return s, fmt.Errorf("hide the socket %s: %w", path, err)
		}
	}
	return s, nil
}

// Additions is the layer that lies between a folder of the machine and the run's changes. It may not exist.
func (s *Sandbox) Additions(path string) string { return filepath.Join(s.Dir, "additions", path) }

// target is where a path of the sandbox is while it is built.
func (s *Sandbox) target(path string) string { return filepath.Join(s.Dir, "root", path) }

// Build mounts all. The mounts of the calling process stay as they are. Of two binds with the same target, the later wins.
func (s *Sandbox) Build(binds []Bind) (err error) {
	s.binds = slices.Clone(binds)
	slices.SortStableFunc(s.binds, func(a, b Bind) int { return strings.Compare(a.Target, b.Target) })
	s.mounts, err = Mounts()
	if err != nil {
		return err
	}
	if err := errors.Join(s.addMounts(), s.addUnmapped()); err != nil {
		return err
	}
	return onSpareThread(s.build)
}

func (s *Sandbox) build() error {
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	if err := s.namespaces.open("/proc/thread-self/ns/"); err != nil {
		return err
	}
	root := s.target("/")
	if err := errors.Join(s.showFolder("/"), s.showKernel()); err != nil {
		return err
	}
	// A bind of a folder above the new root must not contain it once more.
	if err := mount("", root, "", unix.MS_UNBINDABLE, ""); err != nil {
		return err
	}
	for _, b := range s.binds {
		if err := s.bind(b); err != nil {
			return fmt.Errorf("show %s: %w", b.Target, err)
		}
	}
	if err := s.checkLayers(); err != nil {
		return err
	}
	return s.moveRoot()
}

// moveRoot mounts the new root over the old one, so that all who enter the namespace arrive in it. Docker's default
// seccomp profile refuses pivot_root, and chroot would not let a command such as Chromium make a user namespace.
func (s *Sandbox) moveRoot() (err error) {
	if err := mount("", s.target("/"), "", unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	s.root, err = os.OpenRoot(s.target("/"))
	if err != nil {
		return err
	}
	return mount(s.target("/"), "/", "", unix.MS_MOVE, "")
}

// onSpareThread runs do on a thread that ends with it. That is never the main thread, which /proc/self describes.
func onSpareThread(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			done <- do()
			return
		}
		defer runtime.UnlockOSThread()
		done <- onSpareThread(do)
	}()
	return <-done
}

// Enter returns the words that run a server in the sandbox, among the machine's processes. Options of nsenter may follow.
func (s *Sandbox) Enter() []string { return s.namespaces.enter() }

// Readlink reads a link as the commands see it. The folders above it must be no links.
func (s *Sandbox) Readlink(path string) (string, error) { return s.root.Readlink("." + path) }

// Close gives up the namespaces. s may be nil.
func (s *Sandbox) Close() (err error) {
	if s == nil {
		return nil
	}
	s.Refused() // the last chance to see them
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, d := range s.decoys {
		err = errors.Join(err, d.socket.Close())
	}
	err = errors.Join(err, s.namespaces.close())
	if s.root != nil {
		err = errors.Join(err, s.root.Close())
	}
	return err
}

// Overlay mounts one. Each %s of options stands for a folder, whose name may hold the commas and
// colons that divide the options.
func Overlay(target, options string, folders ...string) error {
	var names []any
	for _, folder := range folders {
		fd, err := unix.Open(folder, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return &os.PathError{Op: "open", Path: folder, Err: err}
		}
		defer func() { _ = unix.Close(fd) }()
		names = append(names, DescriptorPath(fd))
	}
	return mount("overlay", target, "overlay", 0, fmt.Sprintf(options, names...))
}

// DescriptorPath leads to an open file.
func DescriptorPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

func mount(source, target, kind string, flags uintptr, options string) error {
	if err := unix.Mount(source, target, kind, flags, options); err != nil {
		return &os.PathError{Op: "mount", Path: target, Err: err}
	}
	return nil
}

// Inside reports whether path is the folder or below it. Both are absolute and clean.
func Inside(folder, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/")
}

func insideAny(folders []string, path string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return Inside(folder, path) })
}
