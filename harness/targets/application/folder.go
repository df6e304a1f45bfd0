package application

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// protectFolder gives the run's commands a temporary overlay of the application's folder. So a
// test does not change a developer's database file, and each run begins with the same files.
//
// Without [Isolate] the commands work in the real folder.
func (s *System) protectFolder() error {
	if !Isolated() {
		return nil
	}
	base, err := os.MkdirTemp("", "mailproof-folder-")
	if err != nil {
		return err
	}
	s.folder = filepath.Join(base, "seen")
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s/changes,workdir=%s/work", s.file.Dir, base, base)
	if os.Getuid() != 0 {
		options += ",userxattr" // the kernel keeps the other attributes for root
	}
	// An overlay cannot keep its changes on every file system, but always in memory.
	err = unix.Mount("tmpfs", base, "tmpfs", 0, fmt.Sprintf("mode=755,uid=%d", os.Getuid()))
	for _, name := range []string{"changes", "work", "seen"} {
		err = errors.Join(err, os.Mkdir(filepath.Join(base, name), 0o777))
	}
	if err == nil {
		err = unix.Mount("overlay", s.folder, "overlay", 0, options)
	}
	if err != nil {
		return fmt.Errorf("protect the folder %s from changes: %w; --network host runs the test in the real folder, "+
			"and the application can then reach real systems", s.file.Dir, err)
	}
	return nil
}

func (s *System) forgetFolder() error {
	if s.folder == "" {
		return nil
	}
	base := filepath.Dir(s.folder)
	return errors.Join(unix.Unmount(s.folder, unix.MNT_DETACH), unix.Unmount(base, unix.MNT_DETACH), os.Remove(base))
}
