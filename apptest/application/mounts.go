//go:build linux

package application

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/sandbox"
)

// mounts are those of one system. They exist only in the mount namespace of the test. The zero value has none.
type mounts struct{ targets []string }

// mount mounts something until the system is closed.
func (m *mounts) mount(source, target, kind string, flags uintptr, options string) error {
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return err
	}
	if err := unix.Mount(source, target, kind, flags, options); err != nil {
		return &os.PathError{Op: "mount", Path: target, Err: err}
	}
	m.targets = append(m.targets, target)
	return nil
}

// overlay mounts one until the system is closed: see [sandbox.Overlay].
func (m *mounts) overlay(target, options string, folders ...string) error {
	target, err := filepath.EvalSymlinks(target)
	if err != nil {
		return err
	}
	if err := sandbox.Overlay(target, options, folders...); err != nil {
		return err
	}
	m.targets = append(m.targets, target)
	return nil
}

// cover shows file in the place of path, if that exists. A link is covered itself: its target may
// be a mail server that the application starts.
func (m *mounts) cover(path, file string) error {
	at, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil // nothing is there that the test could run
	}
	defer func() { _ = unix.Close(at) }()
	if err := unix.Mount(file, sandbox.DescriptorPath(at), "", unix.MS_BIND, ""); err != nil {
		return &os.PathError{Op: "mount", Path: path, Err: err}
	}
	m.targets = append(m.targets, path)
	return nil
}

// close takes all of them back.
func (m *mounts) close() (err error) {
	for _, target := range slices.Backward(m.targets) {
		failed := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		// The kernel takes a mount back when the machine replaces or removes its target, as the installation of a package does.
		gone := errors.Is(failed, unix.EINVAL) || errors.Is(failed, unix.ENOENT)
		if failed != nil && !gone {
			err = errors.Join(err, &os.PathError{Op: "unmount", Path: target, Err: failed})
		}
	}
	m.targets = nil
	return err
}
