package guardian

import (
	"os"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// stayInVfork waits for one slow child after the other, as a shell briefly does for each command.
//
//go:norace
func stayInVfork() error {
	lifetime := syscall.NsecToTimespec(int64(300 * time.Millisecond))
	for {
		child, _, errno := syscall.RawSyscall(syscall.SYS_CLONE, syscall.CLONE_VFORK|uintptr(syscall.SIGCHLD), 0, 0)
		if errno != 0 {
			return errno
		}
		if child == 0 { // it has no runtime
			_, _, _ = syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&lifetime)), 0, 0)
			_, _, _ = syscall.RawSyscall(syscall.SYS_EXIT, 0, 0, 0)
		}
		if _, err := syscall.Wait4(int(child), nil, 0, nil); err != nil {
			return err
		}
	}
}

func TestPauseOfAProcessInsideVfork(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	p, err := setup(t).Launch(t.Context(), Command{Path: self, Env: []string{role + "=vfork"}})
	require.NoError(t, err)
	hasChild := func() bool {
		all, err := lookAtAll()
		return err == nil && len(all.family(identityOf(all[p.PID()]))) > 1
	}
	require.Eventually(t, hasChild, patience, poll)

	require.NoError(t, p.Pause(t.Context()))
	require.True(t, stopped(p.PID()))
}
