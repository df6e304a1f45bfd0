package smtp

import "golang.org/x/sys/unix"

// hungUp reports whether the far end of a socket is closed, also behind unread bytes.
func hungUp(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
	n, err := unix.Poll(fds, 0)
	return err == nil && n > 0
}
