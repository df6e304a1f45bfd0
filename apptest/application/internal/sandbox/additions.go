//go:build linux

package sandbox

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/tree"
	"mailproof/apptest/snapshot"
)

// Limits of the files that a run copies because an overlay cannot. The others are read-only.
const (
	maxCopiedFile  = 16 << 20
	maxCopiedTotal = 64 << 20
)

// placeholderMode marks an empty file in whose place the machine's file is mounted.
const placeholderMode = fs.ModeSticky

// addFolder adds an empty folder like the machine's, and those above it.
func (s *Sandbox) addFolder(dir string) error {
	if _, err := os.Lstat(s.Additions(dir)); err == nil {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if err := s.addFolder(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(s.Additions(dir), 0o700); err != nil {
		return err
	}
	return tree.SetAttributes(s.Additions(dir), info)
}

// addEntry adds what stands for an entry of the machine: a copy of a file that the user may change, or else a placeholder.
func (s *Sandbox) addEntry(path string) error {
	return s.add(path, unix.Access(path, unix.W_OK) == nil)
}

func (s *Sandbox) add(path string, wantsCopy bool) error {
	if _, err := os.Lstat(s.Additions(path)); err == nil {
		return nil
	}
	if s.mounts[path] == autofs { // to look at an automounter's folder would wait for its server
		return errors.Join(s.addFolder(filepath.Dir(path)), os.Mkdir(s.Additions(path), 0o755))
	}
	info, err := os.Lstat(path)
	if err != nil {
		return nil // it is gone, or another user's
	}
	switch err = s.addFolder(filepath.Dir(path)); {
	case err != nil:
	case info.IsDir():
		err = s.addFolder(path)
	case info.Mode().Type() == fs.ModeSocket && !s.isLeftOut(path):
		err = s.addDecoy(path)
	case info.Mode()&(fs.ModeSymlink|fs.ModeNamedPipe) != 0:
		err = tree.CopyEntry(path, s.Additions(path), info)
	case wantsCopy && s.canCopy(path, info):
		s.copied += info.Size()
		err = tree.CopyEntry(path, s.Additions(path), info)
	default:
		err = errors.Join(os.WriteFile(s.Additions(path), nil, 0), os.Chmod(s.Additions(path), placeholderMode))
	}
	if errors.Is(err, fs.ErrNotExist) { // it has just been removed
		return nil
	}
	return err
}

func (s *Sandbox) canCopy(path string, info fs.FileInfo) bool {
	fits := info.Size() <= maxCopiedFile && s.copied+info.Size() <= maxCopiedTotal
	return fits && info.Mode().IsRegular() && unix.Access(path, unix.R_OK) == nil
}

// needsBind reports whether the sandbox has only a placeholder of a file. Of the devices, it shows only the one that masks files.
func (s *Sandbox) needsBind(path string, info fs.FileInfo) bool {
	added, err := os.Lstat(s.Additions(path))
	if err != nil || added.Mode() != placeholderMode {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return info.Mode().IsRegular() || (err == nil && os.SameFile(info, null))
}

// addMounts adds the folders on which something is mounted, and the files that are mounted. An overlay shows no mount.
func (s *Sandbox) addMounts() error {
	for _, path := range slices.Sorted(maps.Keys(s.mounts)) {
		if s.isLeftOut(path) {
			continue
		}
		if err := s.addEntry(path); err != nil {
			return err
		}
	}
	return nil
}

// localTypes are those of the mounts that are quick to search.
var localTypes = []string{"bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "overlay", "tmpfs", "xfs", "zfs"}

// addUnmapped gives a user who is not root own copies of what [tree.Writable] finds. An overlay refuses a change if the
// file or a folder above it has another owner, as /var/tmp and /var/lib have.
func (s *Sandbox) addUnmapped() error {
	if os.Getuid() == 0 {
		return nil
	}
	found := s.remember("writable", func() []string {
		starts := slices.Clone(s.Used)
		for path, kind := range s.mounts {
			if slices.Contains(localTypes, kind) && !s.isLeftOut(path) {
				starts = append(starts, path)
			}
		}
		return tree.Writable(starts)
	})
	for _, path := range found {
		if s.isLeftOut(path) {
			continue
		}
		if err := s.addEntry(path); err != nil {
			return err
		}
	}
	return nil
}

// remember returns the paths that search has found in an earlier run of the test, or else calls it.
func (s *Sandbox) remember(subject string, search func() []string) []string {
	file := filepath.Join(s.Memo, "paths-"+snapshot.Digest(subject))
	if text, err := os.ReadFile(file); err == nil {
		return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 })
	}
	paths := search()
	next := file + "." + strconv.Itoa(os.Getpid())
	if os.WriteFile(next, []byte(strings.Join(paths, "\x00")), 0o600) == nil {
		_ = os.Rename(next, file) // without it, the next run searches too
	}
	return paths
}
