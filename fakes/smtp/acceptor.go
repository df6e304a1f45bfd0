package smtp

import (
	"cmp"
	"errors"
	"fmt"
	"net"

	"mailproof/fakes/socket"
)

// Port is an address that a server listens on.
type Port struct {
	Addr string
	// TLS begins with the first byte, as on port 465 (RFC 8314 3.3). It needs [Options.TLS]. The
	// rules of [StageConnect] apply after the handshake.
	TLS bool
}

func (s *Server) openPorts() error {
	for _, port := range append([]Port{{Addr: s.opt.Addr, TLS: s.opt.ImplicitTLS}}, s.opt.More...) {
		if port.TLS && s.opt.TLS == nil {
			return errors.Join(fmt.Errorf("TLS on %s needs Options.TLS", port.Addr), s.eachPort((*socket.Listener).Close))
		}
		g, err := socket.Open(port.Addr)
		if err != nil {
			return errors.Join(err, s.eachPort((*socket.Listener).Close))
		}
		g.WriteTimeout = cmp.Or(s.opt.WriteTimeout, g.WriteTimeout)
		s.ports = append(s.ports, acceptor{g, s, port.TLS})
	}
	return nil
}

func (s *Server) eachPort(do func(*socket.Listener) error) (err error) {
	for _, port := range s.ports {
		err = errors.Join(err, do(port.Listener))
	}
	return err
}

// MoreAddrs is the host and port of each of [Options.More].
func (s *Server) MoreAddrs() []string {
	var addrs []string
	for _, port := range s.ports[1:] {
		addrs = append(addrs, port.Addr().String())
	}
	return addrs
}

// Refuse closes all listening sockets: new connections are refused by the kernel. Those that exist go on.
func (s *Server) Refuse() error { return s.eachPort((*socket.Listener).Shut) }

// Listen opens the listening sockets again, on the same ports.
func (s *Server) Listen() error { return s.eachPort((*socket.Listener).Reopen) }

// acceptor is the listener that go-smtp sees.
type acceptor struct {
	*socket.Listener
	s        *Server
	tlsFirst bool
}

func (a acceptor) Accept() (net.Conn, error) {
	for {
		nc, err := a.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := newConn(a.s, nc.(*socket.Conn), a.tlsFirst)
		if a.s.enter(c) {
			return c, nil
		}
		_ = nc.Close()
	}
}
