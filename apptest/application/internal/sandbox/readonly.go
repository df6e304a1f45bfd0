//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// fewEntries is the size up to which a read-only folder is shown entry by entry.
const fewEntries = 500

// showReadOnly shows a folder for which the kernel allows no overlay. A read-only mount still lets a program connect to
// a socket, and write to a named pipe. So each folder that has one is shown entry by entry, without it. That also hides
// what the machine adds there later.
func (s *Sandbox) showReadOnly(dir string) error {
	s.ReadOnly = append(s.ReadOnly, dir)
	listed := s.foldersToList(dir)
	var err error
	if listed[dir] {
		err = mount(s.Additions(dir), s.target(dir), "", unix.MS_BIND, "")
		if err == nil {
			err = errors.Join(remountReadOnly(s.target(dir)), s.showEntries(dir, listed))
		}
	} else {
		err = bindReadOnly(dir, s.target(dir))
	}
	if err != nil {
		return fmt.Errorf("isolate %s: %w", dir, err)
	}
	return nil
}

func (s *Sandbox) showEntries(dir string, listed map[string]bool) error {
	for _, path := range s.entriesOf(dir) {
		if err := s.add(path, false); err != nil {
			return err
		}
		info, err := os.Lstat(path)
		switch {
		case err != nil:
			continue // it has just been removed
		case listed[path]:
			err = s.showEntries(path, listed)
		case info.IsDir() || info.Mode().IsRegular():
			err = bindReadOnly(path, s.target(path))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// foldersToList returns all folders of a small tree. Of a large one, it returns those with a socket or a named pipe below them.
func (s *Sandbox) foldersToList(dir string) map[string]bool {
	listed := map[string]bool{}
	seen := 0
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		seen++
		if seen > fewEntries {
			return fs.SkipAll
		}
		listed[path] = entry != nil && entry.IsDir()
		return nil
	})
	if seen <= fewEntries {
		return listed
	}
	clear(listed)
	found := s.remember("sockets below "+dir, func() []string { return socketsAndPipes(dir) })
	for _, path := range slices.Concat(found, machineSockets()) {
		for ; path != dir && Inside(dir, path); path = filepath.Dir(path) {
			listed[filepath.Dir(path)] = true
		}
	}
	return listed
}

// socketsAndPipes also returns a made-up entry of each folder that cannot be listed, because it may have some.
func socketsAndPipes(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			paths = append(paths, filepath.Join(path, "unknown"))
		} else if entry.Type()&(fs.ModeSocket|fs.ModeNamedPipe) != 0 {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}
