//go:build !unix

package socket

import (
	"context"
	"net"
)

// PeerGone is always false here: this system cannot look into a socket without reading from it.
func PeerGone(net.Conn) bool { return false }

// WatchPeer is always false here, as [PeerGone] is.
func WatchPeer(context.Context, net.Conn) bool { return false }

// Unread is always 0 here, for the same reason.
func Unread(net.Conn) int { return 0 }
