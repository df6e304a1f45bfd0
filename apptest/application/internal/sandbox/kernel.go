//go:build linux

package sandbox

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// devices are those that every container has. The others, such as disks and modems, are the machine's.
var devices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"}

var deviceLinks = map[string]string{
	"/dev/fd": "/proc/self/fd", "/dev/stdin": "/proc/self/fd/0", "/dev/stdout": "/proc/self/fd/1", "/dev/stderr": "/proc/self/fd/2", "/dev/ptmx": "pts/ptmx",
}

// showKernel shows /proc, /sys and /dev. The kernel's settings are read-only. For the commands, see [replaceProc].
func (s *Sandbox) showKernel() error {
	for _, dir := range []string{"/proc", "/sys"} {
		if err := s.bind(Bind{Source: dir, Target: dir}); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for path := range s.mounts {
		if Inside("/sys", path) && s.mounts[path] != autofs {
			_ = remountReadOnly(s.target(path)) // it may be hidden, or out of the user's reach
		}
	}
	if os.Getuid() == 0 {
		if err := bindReadOnly("/proc/sys", s.target("/proc/sys")); err != nil {
			return err
		}
	}
	return s.showDevices()
}

func (s *Sandbox) showDevices() error {
	if err := mount("tmpfs", s.target("/dev"), "tmpfs", unix.MS_NOSUID, "mode=755"); err != nil {
		return err
	}
	var err error
	for _, path := range devices {
		if _, missing := os.Stat(path); missing == nil {
			err = errors.Join(err, s.bind(Bind{Source: path, Target: path}))
		}
	}
	for path, to := range deviceLinks {
		err = errors.Join(err, os.Symlink(to, s.target(path)))
	}
	for _, dir := range []string{"/dev/pts", "/dev/shm"} {
		err = errors.Join(err, os.Mkdir(s.target(dir), 0o755))
	}
	if err != nil {
		return err
	}
	if err := mount("devpts", s.target("/dev/pts"), "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, "newinstance,ptmxmode=666,mode=620"); err != nil {
		return err
	}
	if _, err := os.Stat("/dev/shm"); err != nil {
		return nil // the machine has none
	}
	return s.showFolder("/dev/shm")
}
