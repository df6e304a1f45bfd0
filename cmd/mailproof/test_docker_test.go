//go:build linux

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"mailproof/internal/testns"
)

// dockersRefusals are the system calls that Docker's default seccomp profile refuses to a container with the flags of [dockerRun].
var dockersRefusals = []uint32{
	unix.SYS_ACCT, unix.SYS_ADD_KEY, unix.SYS_CLOCK_SETTIME, unix.SYS_DELETE_MODULE, unix.SYS_FILE_GETATTR, unix.SYS_FILE_SETATTR,
	unix.SYS_FINIT_MODULE, unix.SYS_GET_MEMPOLICY, unix.SYS_INIT_MODULE, unix.SYS_IO_URING_ENTER, unix.SYS_IO_URING_REGISTER,
	unix.SYS_IO_URING_SETUP, unix.SYS_KCMP, unix.SYS_KEXEC_FILE_LOAD, unix.SYS_KEXEC_LOAD, unix.SYS_KEYCTL, unix.SYS_LISTNS,
	unix.SYS_MBIND, unix.SYS_MIGRATE_PAGES, unix.SYS_MOVE_PAGES, unix.SYS_OPEN_BY_HANDLE_AT, unix.SYS_OPEN_TREE_ATTR,
	unix.SYS_PIDFD_GETFD, unix.SYS_PIVOT_ROOT, unix.SYS_PROCESS_MADVISE, unix.SYS_REBOOT, unix.SYS_REQUEST_KEY, unix.SYS_SETTIMEOFDAY,
	unix.SYS_SET_MEMPOLICY, unix.SYS_SET_MEMPOLICY_HOME_NODE, unix.SYS_SWAPOFF, unix.SYS_SWAPON, unix.SYS_USERFAULTFD, unix.SYS_VHANGUP,
}

// dockersCapabilities are those that root has there.
var dockersCapabilities = []uintptr{
	unix.CAP_AUDIT_WRITE, unix.CAP_CHOWN, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_FSETID, unix.CAP_KILL, unix.CAP_MKNOD,
	unix.CAP_NET_BIND_SERVICE, unix.CAP_NET_RAW, unix.CAP_SETFCAP, unix.CAP_SETGID, unix.CAP_SETPCAP, unix.CAP_SETUID, unix.CAP_SYS_CHROOT,
	unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN,
}

// coverProc is how a container's /proc differs from the machine's.
const coverProc = `set -e
for name in bus fs irq sys sysrq-trigger; do test ! -e /proc/$name || mount --bind -o ro /proc/$name /proc/$name; done
for name in kcore keys timer_list; do test ! -e /proc/$name || mount --bind /dev/null /proc/$name; done
exec "$@"`

// refuse lets these system calls fail for this thread and its children.
func refuse(calls []uint32) error {
	const verdict = unix.BPF_RET | unix.BPF_K
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the call's number
	for _, call := range calls {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: verdict, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)})
	}
	filter = append(filter, unix.SockFilter{Code: verdict, K: unix.SECCOMP_RET_ALLOW})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

// dropOtherCapabilities leaves the children of this thread only [dockersCapabilities].
func dropOtherCapabilities() error {
	for capability := range uintptr(unix.CAP_LAST_CAP + 1) {
		if slices.Contains(dockersCapabilities, capability) {
			continue
		}
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, capability, 0, 0, 0); err != nil && !errors.Is(err, unix.EINVAL) { // an older kernel has fewer
			return err
		}
	}
	return nil
}

// runAsInDocker runs mailproof in a folder while these system calls are refused. Root also gets the capabilities and the /proc of a container.
func runAsInDocker(t *testing.T, dir string, refused []uint32, args ...string) (said string, code int) {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	words := append([]string{self}, args...)
	if os.Getuid() == 0 {
		words = append([]string{"/usr/bin/unshare", "--mount", "/bin/sh", "-c", coverProc, "sh"}, words...)
	}
	var output strings.Builder
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Dir = dir
	cmd.Env = []string{asMailproof + "=1", snapshotsVariable + "=off", "PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}
	cmd.Stdout = &output
	cmd.Stderr = &output
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the restricted thread ends with this goroutine
		err := refuse(refused)
		if os.Getuid() == 0 {
			err = errors.Join(err, dropOtherCapabilities())
		}
		if err == nil {
			err = cmd.Start()
		}
		started <- err
	}()
	require.NoError(t, <-started)
	_ = cmd.Wait() // its code is returned
	return output.String(), cmd.ProcessState.ExitCode()
}

// smallShop has a snapshot, for which its prepare is traced.
const smallShop = `prepare: echo shop@example.com > sender
prepare-each-run: never
orders: 2
order: |
  printf 'Subject: Order\n\nThanks\n' | sendmail -f $(cat sender) $EMAIL
quiet: 100ms
`

func TestTheTestRunsUnderDockersRestrictions(t *testing.T) {
	t.Parallel()
	testns.Require(t)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte(smallShop), 0o600))
	said, _ := runAsInDocker(t, dir, dockersRefusals, "doctor")
	require.Regexp(t, `ok +namespaces`, said)
	said, code := runAsInDocker(t, dir, dockersRefusals, "test", "--only", "rejected-once", "--seed", "1")
	require.Zero(t, code, said)
	require.Contains(t, said, "each fault starts from a copy")
	require.NoFileExists(t, filepath.Join(dir, "sender"))
}

// The namespaces of a job can be made without this call, but no command can enter its sandbox.
func TestDoctorFindsWhatStopsTheTestAfterItsNetworkIsMade(t *testing.T) {
	t.Parallel()
	testns.Require(t)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte(smallShop), 0o600))
	const advice = `(?s)does not allow processes of its own.*--cap-add SYS_ADMIN`
	said, _ := runAsInDocker(t, dir, []uint32{unix.SYS_SETNS}, "doctor")
	require.Regexp(t, `denied +namespaces`, said)
	require.Regexp(t, advice, said)
	said, code := runAsInDocker(t, dir, []uint32{unix.SYS_SETNS}, "test")
	require.Equal(t, 4, code, said)
	require.Regexp(t, advice, said)
}
