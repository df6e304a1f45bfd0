//go:build linux

package application

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/wire"
)

// A pool connects when its process starts, long before a fault watches.
func TestAWatcherLearnsWhatWasUnseenBeforeItCame(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = server.Close() }()
	proxies := &Proxies{unseen: map[string]wire.Conn{}}
	proxies.hooks.Store(new(wire.Hooks))
	address, err := proxies.add(Service{Name: Redis}, server.Addr().String(), nil)
	require.NoError(t, err)
	defer func() { require.NoError(t, proxies.close()) }()
	require.Contains(t, proxies.Services()[0].Uncut(), "no connection")

	client, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	_, err = io.WriteString(client, "\x16\x03\x01") // TLS
	require.NoError(t, err)
	accepted, err := server.Accept()
	require.NoError(t, err)
	defer func() { _ = accepted.Close() }()
	_, err = io.ReadFull(accepted, make([]byte, 3))
	require.NoError(t, err)
	require.Empty(t, proxies.Services()[0].Uncut())

	var told []string
	proxies.Watch(wire.Hooks{Unseen: func(_ wire.Conn, why string) { told = append(told, why) }})
	require.Len(t, told, 1)
	require.Contains(t, told[0], "encrypted")

	proxies.Services()[0].front.around = func() string { return "web goes around" }
	proxies.Watch(wire.Hooks{})
	require.Contains(t, told, "redis: web goes around", "the watcher that leaves learns it too")
	require.Equal(t, "web goes around", proxies.Services()[0].Uncut())
}
