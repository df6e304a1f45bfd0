//go:build linux

package application

import (
	"maps"
	"net"
	"os"
	"slices"

	"github.com/prometheus/procfs"
)

// Owner returns the process that holds the client's end of a connection; address is that end as
// the server sees it. It is nil for a connection of a program that is no process of the file,
// such as the workload. If a child of the process holds it, child is its PID, else 0.
func (s *Supervisor) Owner(address string) (p *Process, child int) {
	host, _, _ := net.SplitHostPort(address)
	for _, other := range s.Processes() { // the address of a container that has ended may be another's now
		if c, ok := other.current().(*container); ok && c.address == host && (p == nil || c.Running()) {
			p = other
		}
	}
	if p != nil {
		return p, 0
	}
	// The kernel's list of sockets can leave one out while others come and go.
	for range 5 {
		if sockets := socketsAt(address); len(sockets) > 0 {
			return s.holder(sockets)
		}
	}
	return nil, 0
}

// HungUp reports whether the client at this address has closed its connection, so that
// [Supervisor.Owner] cannot find it. It does not know that of a container.
func (s *Supervisor) HungUp(address string) bool {
	return s.file.Compose == "" && len(socketsAt(address)) == 0
}

// holder is [Supervisor.Owner] for one of these open files.
func (s *Supervisor) holder(files []string) (p *Process, child int) {
	wanted := func(file string) bool { return slices.Contains(files, file) }
	of := map[int]*Process{}
	for _, p := range s.Processes() {
		if life := p.current(); life != nil {
			of[life.PID()] = p
		}
	}
	for pid, p := range of { // far quicker than to read the list of all processes
		proc, _ := procfs.NewProc(pid)
		if open, err := proc.FileDescriptorTargets(); err == nil && slices.ContainsFunc(open, wanted) {
			return p, 0
		}
	}
	for root, family := range families(slices.Collect(maps.Keys(of))...) {
		for _, member := range family {
			proc, _ := procfs.NewProc(member.PID)
			if open, err := proc.FileDescriptorTargets(); err != nil || !slices.ContainsFunc(open, wanted) {
				continue
			}
			if member.PID == root {
				return of[root], 0
			}
			return of[root], member.PID
		}
	}
	return nil, 0
}

// FailedConnections counts the connections that the application could not open, as the kernel does
// for each network.
func (s *Supervisor) FailedConnections() int {
	members := []int{os.Getpid()}
	if s.file.Compose != "" {
		members = nil
	}
	for _, p := range s.Processes() {
		if c, ok := p.current().(*container); ok {
			members = append(members, c.pid)
		}
	}
	failed := 0.0
	for _, pid := range members {
		p, _ := procfs.NewProc(pid)
		if counters, err := p.Snmp(); err == nil && counters.AttemptFails != nil {
			failed += *counters.AttemptFails
		}
	}
	return int(failed)
}

func tcpSockets(fs procfs.FS) procfs.NetTCP {
	//lint:ignore SA1019 reading a text is simpler than asking the kernel over netlink
	tcp, _ := fs.NetTCP()
	//lint:ignore SA1019 the same; a client may reach 127.0.0.1 through a socket of both protocols
	tcp6, _ := fs.NetTCP6()
	return slices.Concat(tcp, tcp6)
}
