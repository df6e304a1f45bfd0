package guardian

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// inPIDNamespace calls start on a thread whose children are born in the PID namespace at path. The thread ends with
// the call, because only root could bring it back.
func inPIDNamespace(path string, start func() (pid int, err error)) (pid int, err error) {
	namespace, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = namespace.Close() }()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWPID))
		if err == nil {
			pid, err = start()
		}
	}()
	<-done
	return pid, err
}
