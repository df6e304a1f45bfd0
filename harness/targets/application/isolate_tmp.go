//go:build linux

package application

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// TemporaryFolders are the places for lock files, sockets and scratch databases of which
// [OwnTemporaryFoldersWith] can make a copy. One with a mount below it is left out: the copy would hide that.
func TemporaryFolders() []string {
	mounts, err := procfs.GetMounts()
	if err != nil {
		return nil
	}
	var folders []string
	for _, name := range []string{"/tmp", "/var/tmp", "/dev/shm", "/run/lock", os.TempDir()} {
		folder, err := realPath(name)
		if err != nil || slices.ContainsFunc(folders, func(f string) bool { return Inside(f, folder) }) {
			continue
		}
		if !slices.ContainsFunc(mounts, func(m *procfs.MountInfo) bool { return m.MountPoint != folder && Inside(folder, m.MountPoint) }) {
			folders = append(folders, folder)
		}
	}
	return folders
}

// Inside reports whether path is the folder or below it. Both are absolute and clean.
func Inside(folder, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/")
}

func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// OwnTemporaryFoldersWith gives this isolated process and its children a copy of the
// [TemporaryFolders], so that runs side by side do not meet there. The copy is in memory and ends
// with them. The folders in real stay the real ones. So does disk, a folder that
// takes the changes where memory cannot, and the caller removes it.
func OwnTemporaryFoldersWith(disk string, real ...string) error {
	if disk != "" {
		real = append([]string{disk}, real...)
	}
	if !Isolated() {
		return errors.New("only an isolated process can have temporary folders of its own")
	}
	for _, folder := range TemporaryFolders() {
		if err := overlayTemporary(folder, "tmpfs", disk, real); err != nil {
			return fmt.Errorf("make a copy of %s for the run: %w", folder, err)
		}
	}
	return nil
}

func overlayTemporary(folder, memory, disk string, real []string) error {
	fd, err := unix.Open(folder, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	var kept []string // relative to the folder
	for _, name := range real {
		if path, err := realPath(name); err == nil && Inside(folder, path) {
			kept = append(kept, strings.TrimPrefix(path, folder))
		}
	}
	hidden := descriptorPath(fd) // the only way there after the first mount
	if path, err := realPath(disk); disk != "" && err == nil && Inside(folder, path) {
		disk = hidden + "/." + strings.TrimPrefix(path, folder)
	}
	if err := unix.Mount(memory, folder, memory, 0, ""); err != nil {
		return err
	}
	layers, err := diskFor(folder, disk)
	if err != nil {
		return err
	}
	layers = cmp.Or(layers, folder)
	changes, work := filepath.Join(layers, "changes"), filepath.Join(layers, "work")
	if err := errors.Join(os.Mkdir(changes, 0o700), os.Chmod(changes, os.ModeSticky|0o777), os.Mkdir(work, 0o700)); err != nil {
		return err
	}
	options, _ := overlayOptions(layers)
	if err := new(System).overlay(folder, "lowerdir=%s,upperdir=%s,workdir=%s"+options, hidden, changes, work); err != nil {
		return err
	}
	for _, path := range kept {
		if err := unix.Mount(hidden+"/."+path, folder+path, "", unix.MS_BIND, ""); err != nil {
			return err
		}
	}
	return nil
}
