//go:build linux

package application

import (
	"fmt"
	"net"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// addAddresses gives loopback a second address of each kind. With only 127.0.0.1, glibc finds no name
// for a client that asks for IPv4 with AI_ADDRCONFIG, as aiohttp can. With only a second one of IPv4,
// it would no longer find ::1.
func addAddresses() error {
	alias, err := unix.NewIfreq("lo:1")
	if err != nil {
		return err
	}
	if err := alias.SetInet4Addr(netip.MustParseAddr(providersAt).AsSlice()); err != nil {
		return err
	}
	if err := onSocket(unix.AF_INET, func(fd int) error { return unix.IoctlIfreq(fd, unix.SIOCSIFADDR, alias) }); err != nil {
		return fmt.Errorf("second address of loopback: %w", err)
	}
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		return err
	}
	request := struct { // in6_ifreq
		address       [16]byte
		prefix, index uint32
	}{netip.MustParseAddr("fd00:44:3::1").As16(), 128, uint32(lo.Index)}
	_ = onSocket(unix.AF_INET6, func(fd int) error { // a machine may have no IPv6
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCSIFADDR, uintptr(unsafe.Pointer(&request)))
		return errno
	})
	return nil
}

func onSocket(family int, do func(fd int) error) error {
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	return do(fd)
}
