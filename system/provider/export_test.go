package provider

import (
	"context"
	"net"
)

// SetDialer makes s get its connections from dial instead of the network.
func SetDialer(s *SMTPSender, dial func(ctx context.Context, network, addr string) (net.Conn, error)) {
	s.dialContext = dial
}
