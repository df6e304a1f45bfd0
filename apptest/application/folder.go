//go:build linux

package application

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/sandbox"
)

// protectFolder gives the run's commands a temporary overlay or copy of the application's folder. So a
// test does not change a developer's database file, and each run begins with the same files.
//
// Without [Isolate] the commands work in the real folder.
func (s *System) protectFolder(ctx context.Context) error {
	if !Isolated() {
		return nil
	}
	if sharesMounts() {
		return fmt.Errorf("$%s is set, but this process has no mounts of its own: remove that variable", isolated)
	}
	var err error
	if s.saves || s.restored { // each mounts its own at the same path, which prepare may have stored
		s.scratch = cmp.Or(s.machine.Snapshots.Scratch, filepath.Join(s.machine.Snapshots.Dir, "run"))
		err = os.MkdirAll(s.scratch, 0o700)
	} else {
		s.scratch, err = os.MkdirTemp("", "mailproof-folder-")
	}
	if err != nil {
		return err
	}
	s.scratch, err = realPath(s.scratch)
	if err != nil {
		return err
	}
	s.folder = filepath.Join(s.scratch, "seen")
	if err := s.fillScratch(ctx); err != nil {
		return fmt.Errorf("protect the folder %s from changes: %w", s.file.Dir, err)
	}
	return nil
}

func (s *System) fillScratch(ctx context.Context) error {
	if err := s.mount(s.machine.memory, s.scratch, s.machine.memory, 0, fmt.Sprintf("mode=755,uid=%d", os.Getuid())); err != nil {
		return err
	}
	for _, dir := range []string{filepath.Dir(s.changes()), s.folder, s.runDir()} {
		if err := os.Mkdir(dir, 0o777); err != nil {
			return err
		}
	}
	if err := s.makeLayers(); err != nil {
		return err
	}
	if s.restored {
		if err := s.machine.Snapshots.Restore(ctx, filesArchive, s.scratch); err != nil {
			return err
		}
	}
	if err := s.newSandbox(); err != nil {
		return err
	}
	if s.file.CopyFolder {
		return s.showCopy(ctx)
	}
	return s.showOverlay(ctx)
}

// below returns path as it is called inside dir, and whether it is there.
func below(dir, path string) (string, bool) {
	dir, _ = filepath.EvalSymlinks(dir)
	path, _ = filepath.EvalSymlinks(path)
	inside, err := filepath.Rel(dir, path)
	return inside, err == nil && path != "" && filepath.IsLocal(inside)
}

// sharesMounts reports whether this process is known to have the mounts of the machine.
func sharesMounts() bool {
	own, _ := os.Readlink("/proc/self/ns/mnt")
	machine, err := os.Readlink("/proc/1/ns/mnt")
	return err == nil && own == machine && os.Getpid() != 1
}

// overlay mounts one until the system is closed: see [sandbox.Overlay].
func (s *System) overlay(target, options string, folders ...string) error {
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return err
	}
	if err := sandbox.Overlay(target, options, folders...); err != nil {
		return err
	}
	s.mounts = append(s.mounts, target)
	return nil
}

func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// mount mounts something until the system is closed.
func (s *System) mount(source, target, kind string, flags uintptr, options string) error {
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return err
	}
	if err := unix.Mount(source, target, kind, flags, options); err != nil {
		return &os.PathError{Op: "mount", Path: target, Err: err}
	}
	s.mounts = append(s.mounts, target)
	return nil
}

// forgetFolders takes back all mounts, and removes the temporary files.
func (s *System) forgetFolders() (err error) {
	err = s.sandbox.Close()
	for _, target := range slices.Backward(s.mounts) {
		failed := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		// The kernel takes a mount back when the machine replaces or removes its target, as the installation of a package does.
		gone := errors.Is(failed, unix.EINVAL) || errors.Is(failed, unix.ENOENT)
		if failed != nil && !gone {
			err = errors.Join(err, &os.PathError{Op: "unmount", Path: target, Err: failed})
		}
	}
	s.mounts = nil
	_ = os.RemoveAll(s.disk) // a process that the run has left may still write; the guardian removes the rest
	if s.scratch != "" && !s.saves && !s.restored {
		err = errors.Join(err, os.Remove(s.scratch))
	}
	return errors.Join(err, os.RemoveAll(s.certificates))
}
