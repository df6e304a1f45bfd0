package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// handshakeTime lets a local handshake that has begun reach the backlog.
	handshakeTime = 5 * time.Millisecond
	// backlogTimeout ends the wait if connections cannot be accepted, as with too many open files.
	backlogTimeout = 5 * time.Second
)

// awaitEmptyBacklog stops new handshakes, and waits until the established connections have been accepted, because
// closing the socket would reset them. A client that connects meanwhile is refused when it retransmits its SYN.
func awaitEmptyBacklog(l *net.TCPListener) error {
	const flagsOffset, syn = 13, 0x02 // in the TCP header
	dropSYN := [...]unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: syn, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: ^uint32(0)},
	}
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) {
		// Where filters are denied, only a connection between the last poll and the close is reset.
		_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(dropSYN)), Filter: &dropSYN[0]})
		time.Sleep(handshakeTime)
		deadline := time.Now().Add(backlogTimeout)
		for time.Now().Before(deadline) {
			ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			if err == nil && ready == 0 {
				return
			}
			time.Sleep(time.Millisecond)
		}
	})
}
