//go:build linux

package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// InitName is the name that the first process of [Commands] has in /proc.
const InitName = "mailproof-init"

const initMarker = "MAILPROOF_INIT"

// init turns a process that [Sandbox.StartCommands] has launched into the first one of its PID namespace.
func init() {
	if os.Getenv(initMarker) == "" || os.Getpid() != 1 {
		return
	}
	// No signal from inside ends it: a pid file that was written in a container says 1.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals)
	if err := errors.Join(os.WriteFile("/proc/self/comm", []byte(InitName), 0), replaceProc()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	_ = os.Stdout.Close() // a failure shows in the process that waits for this
	_ = os.Stderr.Close()
	for range signals {
		reapOrphans()
	}
}

// reapOrphans is not left to the kernel, which would not add their CPU time to that of this process's children.
func reapOrphans() {
	for {
		if pid, _ := unix.Wait4(-1, nil, unix.WNOHANG, nil); pid <= 0 {
			return
		}
	}
}

// replaceProc covers the machine's /proc with that of this PID namespace. What was read-only or hidden there stays so.
func replaceProc() error {
	pidOnMachine, err := os.Readlink("/proc/self")
	if err != nil {
		return err
	}
	mounts, err := Mounts()
	if err != nil {
		return err
	}
	machine, err := os.Open("/proc")
	if err != nil {
		return err
	}
	defer func() { _ = machine.Close() }()
	flags, err := accessTimeFlags("/proc")
	if err != nil {
		return err
	}
	if err := mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC|flags, ""); err != nil {
		return err
	}
	// Pids go on from the machine's, so that an old pid file, as in a snapshot, seems to name no running process.
	_ = os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(pidOnMachine), 0) // a kernel without it counts from 1
	for path := range mounts {
		if filepath.Dir(path) != "/proc" {
			continue
		}
		source := filepath.Join(DescriptorPath(int(machine.Fd())), filepath.Base(path))
		if err := mount(source, path, "", unix.MS_BIND|unix.MS_REC, ""); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// accessTimeFlags are those of a mount. Only root may mount /proc with others than the machine's.
func accessTimeFlags(path string) (uintptr, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(path, &stat); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	flags := uintptr(stat.Flags) & (unix.MS_NOATIME | unix.MS_NODIRATIME)
	if stat.Flags&(unix.ST_NOATIME|unix.ST_RELATIME) == 0 {
		flags |= unix.MS_STRICTATIME
	}
	return flags, nil
}
