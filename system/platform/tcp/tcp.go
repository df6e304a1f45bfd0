// Package tcp opens the TCP connections to mail servers and to RabbitMQ. The simulation replaces the network
// through the context, so that the real clients run in virtual time.
package tcp

import (
	"context"
	"net"
	"time"
)

// Network opens a connection to host:port.
type Network func(ctx context.Context, addr string) (net.Conn, error)

type networkKey struct{}

// WithNetwork returns a context under which [Dial] uses network.
func WithNetwork(ctx context.Context, network Network) context.Context {
	return context.WithValue(ctx, networkKey{}, network)
}

// Dial connects within the timeout.
func Dial(ctx context.Context, network, addr string, timeout time.Duration) (net.Conn, error) {
	replacement, ok := ctx.Value(networkKey{}).(Network)
	if !ok {
		return (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, addr)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return replacement(ctx, addr)
}
