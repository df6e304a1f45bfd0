//go:build linux

package standin

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// linkName is that of a container's only interface. It keeps the name when it moves.
const linkName = "eth0"

// TakeInterface moves the container's network interface into the network namespace of this process, which
// then is a member of the containers' network. The container needs the capability NET_ADMIN. [DropInterface] undoes it.
func (s *StandIn) TakeInterface(address netip.Prefix) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	namespace, err := os.Open("/proc/self/ns/net")
	if err != nil {
		return err
	}
	defer func() { _ = namespace.Close() }()
	if _, _, err := s.inside.WriteMsgUnix(make([]byte, portSize), syscall.UnixRights(int(namespace.Fd())), nil); err != nil {
		return err
	}
	reply := make([]byte, 256)
	n, err := s.inside.Read(reply)
	if err != nil {
		return err
	}
	if reply[0] != 0 {
		return errors.New(string(reply[:n]))
	}
	link, err := net.InterfaceByName(linkName)
	if err != nil {
		return err
	}
	own := unix.IfAddrmsg{Family: unix.AF_INET, Prefixlen: uint8(address.Bits()), Index: uint32(link.Index)}
	if err := request(unix.RTM_NEWADDR, own, attribute(unix.IFA_LOCAL), address.Addr().As4()); err != nil {
		return err
	}
	return request(unix.RTM_SETLINK, unix.IfInfomsg{Index: int32(link.Index), Flags: unix.IFF_UP, Change: unix.IFF_UP})
}

// DropInterface removes the interface of [StandIn.TakeInterface], if this process has it.
func DropInterface() error {
	link, err := net.InterfaceByName(linkName)
	if err != nil {
		return nil
	}
	return request(unix.RTM_DELLINK, unix.IfInfomsg{Index: int32(link.Index)})
}

// giveInterface is the container's part of [StandIn.TakeInterface].
func giveInterface(to *net.UnixConn, control []byte) error {
	namespace, err := receivedFile(control)
	if err != nil {
		return err
	}
	defer func() { _ = namespace.Close() }()
	link, err := net.InterfaceByName(linkName)
	if err != nil {
		return err
	}
	if err := request(unix.RTM_SETLINK, unix.IfInfomsg{Index: int32(link.Index)}, attribute(unix.IFLA_NET_NS_FD), uint32(namespace.Fd())); err != nil {
		return fmt.Errorf("move %s: %w", linkName, err)
	}
	_, err = to.Write([]byte{0})
	return err
}

// attribute is the header of one with four bytes.
func attribute(kind uint16) unix.RtAttr { return unix.RtAttr{Len: unix.SizeofRtAttr + 4, Type: kind} }

// request sends one message of rtnetlink(7), and returns the kernel's error.
func request(kind uint16, parts ...any) (err error) {
	var body []byte
	for _, part := range parts {
		body, err = binary.Append(body, binary.NativeEndian, part)
		if err != nil {
			return err
		}
	}
	header := unix.NlMsghdr{Len: uint32(unix.SizeofNlMsghdr + len(body)), Type: kind, Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK}
	message, err := binary.Append(nil, binary.NativeEndian, header)
	if err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "netlink")
	defer func() { _ = socket.Close() }()
	if _, err := socket.Write(append(message, body...)); err != nil {
		return err
	}
	reply := make([]byte, os.Getpagesize())
	if _, err := socket.Read(reply); err != nil {
		return err
	}
	if code := int32(binary.NativeEndian.Uint32(reply[unix.SizeofNlMsghdr:])); code != 0 {
		return os.NewSyscallError("netlink", syscall.Errno(-code))
	}
	return nil
}
