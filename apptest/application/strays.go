//go:build linux

package application

import (
	"encoding/binary"
	"fmt"
	"os"
	"sync"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// strays watches a network of the test's own for connections that reach nobody. They tell a user
// that the application looks for its mail server in another place.
type strays struct {
	resets   *os.File // nil if the kernel does not allow it
	unrouted int      // at the start

	mu      sync.Mutex
	refused map[int]int // by port
}

// watchStrays returns nil in the machine's network, where others connect too. It leaves out own,
// the port at which mailproof waits for the application.
func watchStrays(own int) *strays {
	if !Isolated() {
		return nil
	}
	w := &strays{resets: openResets(), unrouted: unrouted(), refused: map[int]int{}}
	go func() {
		var packet [80]byte
		for {
			if _, err := w.resets.Read(packet[:]); err != nil {
				return
			}
			if port := int(binary.BigEndian.Uint16(packet[packet[0]&15*4:])); port != own { // behind the IP header
				w.mu.Lock()
				w.refused[port]++
				w.mu.Unlock()
			}
		}
	}()
	return w
}

// openResets opens a socket that gets each packet with which the kernel refuses a connection: a
// reset with the sequence number 0 (RFC 9293 3.10.7.1).
func openResets() *os.File {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return nil
	}
	const reset = 4
	filter := []unix.SockFilter{
		{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH},       // the length of the IP header
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_IND, K: 13}, // flags
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: reset, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_IND, K: 4}, // sequence number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 80},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
	if unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}) != nil {
		_ = unix.Close(fd)
		return nil
	}
	return os.NewFile(uintptr(fd), "resets")
}

// unrouted counts the attempts to reach another machine.
func unrouted() int {
	self, _ := procfs.Self()
	if counters, err := self.Snmp(); err == nil && counters.OutNoRoutes != nil {
		return int(*counters.OutNoRoutes)
	}
	return 0
}

func (w *strays) sentences() []string {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	times := map[string]int{}
	for port, n := range w.refused {
		times[fmt.Sprintf("The application connected to port %d, where nobody listened. If its mail server is there, write smtp-ports: [%[1]d]", port)] = n
	}
	if n := unrouted() - w.unrouted; n > 0 {
		times["The application tried to reach another machine. A test has no network: give it $SMTP_HOST or localhost"] = n
	}
	return counted(times)
}

func (w *strays) close() {
	if w != nil {
		_ = w.resets.Close()
	}
}
