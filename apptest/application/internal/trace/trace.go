//go:build linux

// Package trace records which files and sockets a command and its descendants use. As with
// "strace -f --seccomp-bpf", a seccomp filter stops them at each system call that names one.
//
// Seccomp's own notifications are not used, because a signal would make these calls fail with EINTR.
package trace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"mailproof/harness/infra/guardian"
)

// Use is a set of ways in which a path was used. A failed attempt counts too.
type Use uint8

const (
	Read    Use = 1 << iota // also executed, or only looked up
	List                    // a folder
	Append                  // as to a log
	Write                   // the file, behind any link
	Replace                 // the name: it was created, renamed or removed
	Connect                 // a socket that existed
	Bind
)

// Result is what the processes have used.
type Result struct {
	Paths map[string]Use // absolute, with their links and ".."
	Ports map[int]bool   // to which they connected
	// Err says why some may be missing.
	Err error
}

const (
	marker   = "MAILPROOF_TRACED"
	maxPaths = 500_000
)

// init turns a process that [Start] has launched into the command.
func init() {
	if os.Getenv(marker) == "" {
		return
	}
	_ = os.Unsetenv(marker)
	_ = unix.Tgkill(os.Getpid(), os.Getpid(), unix.SIGSTOP) // init runs on the main thread
	if status, err := os.ReadFile("/proc/self/status"); err == nil && !bytes.Contains(status, []byte("\nTracerPid:\t0\n")) {
		installFilter()
	}
	fmt.Fprintln(os.Stderr, os.Args[1]+":", syscall.Exec(os.Args[1], os.Args[1:], os.Environ()))
	os.Exit(127)
}

// installFilter needs CAP_SYS_ADMIN. If it fails, the tracer sees no call, and says so.
func installFilter() {
	const load, equal, verdict = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, unix.BPF_RET | unix.BPF_K
	allow := unix.SockFilter{Code: verdict, K: unix.SECCOMP_RET_ALLOW}
	filter := []unix.SockFilter{
		{Code: load, K: 4},
		{Code: equal, K: architecture, Jt: 1},
		allow,
		{Code: load},
		// io_uring would hide the paths. Programs do without it, as on an older kernel.
		{Code: equal, K: unix.SYS_IO_URING_SETUP, Jf: 1},
		{Code: verdict, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
	}
	for number := range calls {
		filter = append(filter, unix.SockFilter{Code: equal, K: uint32(number), Jf: 1}, unix.SockFilter{Code: verdict, K: unix.SECCOMP_RET_TRACE})
	}
	filter = append(filter, allow)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// SPEC_ALLOW keeps kernels before 5.16 from slowing the process down.
	_, _, _ = unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW, uintptr(unsafe.Pointer(&program)))
}

// Tracer follows the processes of one command, until the last has ended.
type Tracer struct {
	mu     sync.Mutex
	result Result
	buffer [unix.PathMax]byte
}

// Start launches a command. Where the machine forbids tracing, the command runs without, and [Result.Err] is set.
func Start(ctx context.Context, g *guardian.Guardian, c guardian.Command) (*guardian.Process, *Tracer, error) {
	c.Path, c.Args, c.Env = "/proc/self/exe", append([]string{c.Path}, c.Args...), append(slices.Clone(c.Env), marker+"=1")
	p, err := g.Launch(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	t := &Tracer{result: Result{Paths: map[string]Use{}, Ports: map[int]bool{}}}
	if err = p.AwaitStopped(ctx); err == nil {
		attached := make(chan struct{})
		go t.follow(p.PID(), attached)
		<-attached
		err = p.Signal(ctx, unix.SIGCONT)
	}
	if err != nil {
		return nil, nil, errors.Join(err, p.Kill(context.WithoutCancel(ctx)))
	}
	return p, t, nil
}

// Result is what was used so far.
func (t *Tracer) Result() Result {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := Result{Paths: maps.Clone(t.result.Paths), Ports: maps.Clone(t.result.Ports), Err: t.result.Err}
	if r.Err == nil && len(r.Paths) == 0 {
		r.Err = errors.New("seccomp is not available")
	}
	return r
}

func (t *Tracer) follow(root int, attached chan<- struct{}) {
	runtime.LockOSThread() // the tracer is a thread
	defer runtime.UnlockOSThread()
	const options = unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK | unix.PTRACE_O_TRACECLONE
	if err := ptrace(unix.PTRACE_SEIZE, root, options); err != nil {
		t.result.Err = fmt.Errorf("ptrace: %w", err)
	}
	close(attached)
	for {
		var status unix.WaitStatus
		// With these flags it waits for all that it traces, and for no ordinary child.
		pid, err := unix.Wait4(-1, &status, unix.WCLONE|unix.WNOTHREAD, nil)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return
		}
		if err != nil || !status.Stopped() {
			continue
		}
		request, signal := unix.PTRACE_CONT, syscall.Signal(0)
		switch event := status >> 16; {
		case event == 0:
			signal = status.StopSignal()
		case event == unix.PTRACE_EVENT_STOP && status.StopSignal() != unix.SIGTRAP: // it stays stopped until SIGCONT
			request = unix.PTRACE_LISTEN
		case event == unix.PTRACE_EVENT_SECCOMP:
			t.record(pid)
		}
		_ = ptrace(request, pid, uintptr(signal)) // it may have been killed
	}
}

func ptrace(request, pid int, data uintptr) error {
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(pid), 0, data, 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// record notes the call at which a thread has stopped.
func (t *Tracer) record(pid int) {
	var info struct { // ptrace_syscall_info
		_      [3]uint64
		number uint64
		args   [6]uint64
	}
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(pid), unsafe.Sizeof(info), uintptr(unsafe.Pointer(&info)), 0, 0)
	t.mu.Lock()
	defer t.mu.Unlock()
	if errno != 0 {
		t.fail(errno)
	} else if decode := calls[info.number]; decode != nil {
		decode(call{t, pid, info.args})
	}
}

// fail notes that a call could not be read, unless its process has ended or its arguments are invalid.
func (t *Tracer) fail(err error) {
	harmless := errors.Is(err, unix.ESRCH) || errors.Is(err, unix.EFAULT) || errors.Is(err, unix.ENOENT)
	if !harmless && t.result.Err == nil {
		t.result.Err = err
	}
}
