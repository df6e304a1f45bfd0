package socket

import (
	"errors"
	"net"
	"strings"
)

// listen opens addr. For "localhost" it opens both loopback addresses, because a client may try either one alone.
func listen(addr string) (net.Listener, error) {
	port, isLocalhost := strings.CutPrefix(addr, "localhost:")
	if !isLocalhost {
		return net.Listen("tcp", addr)
	}
	v4, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return nil, err
	}
	v6, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv6loopback, Port: v4.Addr().(*net.TCPAddr).Port})
	if err != nil {
		return v4, nil // the machine has no IPv6, or another program has the port there
	}
	d := &dualStack{v4, v6, make(chan accepted), make(chan struct{})}
	go d.acceptFrom(v4)
	go d.acceptFrom(v6)
	return d, nil
}

// dualStack has the address of its IPv4 socket.
type dualStack struct {
	net.Listener
	v6     net.Listener
	next   chan accepted
	closed chan struct{}
}

type accepted struct {
	conn net.Conn
	err  error
}

func (d *dualStack) acceptFrom(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case d.next <- accepted{conn, err}:
		case <-d.closed:
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

func (d *dualStack) Accept() (net.Conn, error) {
	select {
	case a := <-d.next:
		return a.conn, a.err
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

func (d *dualStack) Close() error {
	close(d.closed)
	return errors.Join(d.Listener.Close(), d.v6.Close())
}
