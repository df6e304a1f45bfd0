//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/tree"
	"mailproof/apptest/snapshot"
)

const autofs = "autofs"

// withoutFiles are the types of mounts that hold no files of the user. Outside /proc and /sys, they are left empty.
var withoutFiles = []string{autofs, "binfmt_misc", "bpf", "cgroup", "cgroup2", "devpts", "devtmpfs", "hugetlbfs", "mqueue", "nsfs", "proc", "rpc_pipefs", "sysfs"}

// Mounts returns the type of each mount of this process, by its path.
func Mounts() (map[string]string, error) {
	all, err := procfs.GetMounts()
	mounts := map[string]string{}
	for _, m := range all {
		// The kernel writes spaces and backslashes in octal.
		if path, err := strconv.Unquote(`"` + strings.ReplaceAll(m.MountPoint, `"`, `\"`) + `"`); err == nil {
			mounts[path] = m.FSType
		}
	}
	return mounts, err
}

// isLeftOut reports whether the sandbox has no use for what the machine has at a path.
func (s *Sandbox) isLeftOut(path string) bool {
	isDevice := Inside("/dev", path) && !Inside("/dev/shm", path)
	isBound := slices.ContainsFunc(s.binds, func(b Bind) bool { return Inside(b.Target, path) })
	return isDevice || isBound || Inside("/proc", path) || Inside("/sys", path) || slices.Contains(withoutFiles, s.mounts[path])
}

// mountsBelow lists the mounts inside a folder, but not those inside these.
func (s *Sandbox) mountsBelow(dir string) (found []string) {
	for _, path := range slices.Sorted(maps.Keys(s.mounts)) {
		if path != dir && Inside(dir, path) && !insideAny(found, path) {
			found = append(found, path)
		}
	}
	return found
}

// show puts a folder or a file of the machine at its path, where a placeholder waits.
func (s *Sandbox) show(path string) error {
	if s.mounts[path] == autofs {
		return s.showAll(s.mountsBelow(path))
	}
	if s.isLeftOut(path) {
		return nil
	}
	info, err := os.Lstat(path)
	if err != nil || !s.hasPlaceholder(path, info.IsDir()) {
		return nil // it is gone, another user's, or removed by prepare
	}
	switch {
	case info.IsDir():
		err = s.showFolder(path)
	case s.needsBind(path, info):
		if info.Mode().IsRegular() && unix.Access(path, unix.W_OK) == nil {
			s.ReadOnly = append(s.ReadOnly, path)
		}
		err = bindReadOnly(path, s.target(path))
	}
	if errors.Is(err, fs.ErrNotExist) { // it has just been removed
		return nil
	}
	return err
}

// hasPlaceholder reports whether the sandbox has a folder, or else a file, at a path without links.
func (s *Sandbox) hasPlaceholder(path string, isDir bool) bool {
	resolved, _ := filepath.EvalSymlinks(s.target(path))
	info, err := os.Lstat(s.target(path))
	return err == nil && resolved == s.target(path) && info.IsDir() == isDir
}

func (s *Sandbox) showFolder(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if err := s.addFolder(dir); err != nil {
		return err
	}
	below := s.mountsBelow(dir)
	changes, work, err := s.layerOf(dir, info)
	if err != nil {
		return err
	}
	if Overlay(s.target(dir), "lowerdir=%s:%s,upperdir=%s,workdir=%s"+s.Options, s.Additions(dir), dir, changes, work) != nil {
		isTemporary := info.Mode()&fs.ModeSticky != 0
		if len(below) == 0 && !isTemporary {
			return s.showReadOnly(dir)
		}
		below, err = s.rebuild(dir, changes, work)
		if err != nil {
			return fmt.Errorf("isolate %s: %w", dir, err)
		}
	}
	s.layers[filepath.Base(changes)] = true
	return s.showAll(below)
}

func (s *Sandbox) showAll(paths []string) error {
	for _, path := range paths {
		if err := s.show(path); err != nil {
			return err
		}
	}
	return nil
}

// layerOf makes the folders of an overlay. They have the same names in each run.
func (s *Sandbox) layerOf(dir string, info fs.FileInfo) (changes, work string, err error) {
	name := snapshot.Digest(dir)
	changes = filepath.Join(s.Changes, name)
	work = filepath.Join(s.Work, name)
	if err := os.Mkdir(work, 0o700); err != nil {
		return "", "", err
	}
	if err := os.Mkdir(changes, 0o700); errors.Is(err, fs.ErrExist) {
		return changes, work, nil // from a snapshot
	}
	return changes, work, tree.SetAttributes(changes, info)
}

// checkLayers returns an error if the commands would not see all that Changes had at the start.
func (s *Sandbox) checkLayers() error {
	layers, err := os.ReadDir(s.Changes)
	for _, layer := range layers {
		if entries, _ := os.ReadDir(filepath.Join(s.Changes, layer.Name())); len(entries) > 0 && !s.layers[layer.Name()] {
			return errors.New("the machine's mounts have changed since prepare ran: repeat the test with --discard-snapshot")
		}
	}
	return err
}

// rebuild shows a folder that has a placeholder for each of the machine's entries, and returns their paths. Only root
// gets an overlay of a folder with a mount inside it, but everybody gets one of its other entries.
func (s *Sandbox) rebuild(dir, changes, work string) (entries []string, err error) {
	entries = s.entriesOf(dir)
	for _, path := range entries {
		if err := s.addEntry(path); err != nil {
			return nil, err
		}
	}
	work = filepath.Join(work, "rebuilt") // the failed overlay may have left files
	if err := os.Mkdir(work, 0o700); err != nil {
		return nil, err
	}
	if Overlay(s.target(dir), "lowerdir=%s,upperdir=%s,workdir=%s"+s.Options, s.Additions(dir), changes, work) == nil {
		return entries, nil
	}
	// This kernel has no overlays.
	if err := tree.CopyMissing(s.Additions(dir), changes); err != nil {
		return nil, err
	}
	return entries, mount(changes, s.target(dir), "", unix.MS_BIND, "")
}

// entriesOf also finds some in a folder that can be entered but not listed, as /home may be.
func (s *Sandbox) entriesOf(dir string) (paths []string) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		paths = append(paths, filepath.Join(dir, e.Name()))
	}
	if err == nil {
		return paths
	}
	for _, path := range slices.AppendSeq(slices.Clone(s.Used), maps.Keys(s.mounts)) {
		if rest, err := filepath.Rel(dir, path); err == nil && path != dir && Inside(dir, path) {
			name, _, _ := strings.Cut(rest, "/")
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// bind makes the target if it is missing. It follows no link out of the sandbox.
func (s *Sandbox) bind(b Bind) error {
	info, err := os.Stat(b.Source)
	if err != nil {
		return err
	}
	if !s.hasPlaceholder(b.Target, info.IsDir()) {
		if err := s.makePlaceholder(b.Target, info.IsDir()); err != nil {
			return err
		}
	}
	if b.ReadOnly {
		return bindReadOnly(b.Source, s.target(b.Target))
	}
	return mount(b.Source, s.target(b.Target), "", unix.MS_BIND|unix.MS_REC, "")
}

func (s *Sandbox) makePlaceholder(path string, isDir bool) error {
	root, err := os.OpenRoot(s.target("/"))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	if isDir {
		return root.MkdirAll("."+path, 0o755)
	}
	return errors.Join(root.MkdirAll("."+filepath.Dir(path), 0o755), root.WriteFile("."+path, nil, 0o644))
}

func bindReadOnly(source, target string) error {
	if err := mount(source, target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	return remountReadOnly(target)
}

// remountReadOnly repeats the flags that only root may drop.
func remountReadOnly(target string) error {
	var stat unix.Statfs_t
	if err := unix.Statfs(target, &stat); err != nil {
		return &os.PathError{Op: "statfs", Path: target, Err: err}
	}
	kept := uintptr(stat.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC)
	return mount("", target, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|kept, "")
}
