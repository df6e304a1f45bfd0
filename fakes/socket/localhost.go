package socket

import (
	"net"
	"strings"
)

// listen opens addr. For "localhost" it opens both loopback addresses, IPv4 first, because a client may try either one alone.
func listen(addr string) ([]*net.TCPListener, error) {
	port, isLocalhost := strings.CutPrefix(addr, "localhost:")
	if isLocalhost {
		addr = "127.0.0.1:" + port
	}
	first, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	sockets := []*net.TCPListener{first.(*net.TCPListener)}
	if !isLocalhost {
		return sockets, nil
	}
	// This fails if the machine has no IPv6, or another program has the port there.
	if v6, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv6loopback, Port: first.Addr().(*net.TCPAddr).Port}); err == nil {
		sockets = append(sockets, v6)
	}
	return sockets, nil
}
