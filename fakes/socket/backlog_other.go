//go:build !linux

package socket

import "net"

// awaitEmptyBacklog needs Linux. Elsewhere, closing the socket resets the connections that are not accepted yet.
func awaitEmptyBacklog(*net.TCPListener) error { return nil }
