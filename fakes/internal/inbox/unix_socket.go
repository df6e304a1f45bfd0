package inbox

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"regexp"
	"strconv"
	"syscall"
)

// unixAddress is Mailpit's unix:PATH:MODE.
var unixAddress = regexp.MustCompile(`^unix:(.+):([0-7]{3,4})$`)

// SocketPath returns the path of a Unix socket's address, and "" for any other address.
func SocketPath(addr string) string {
	if m := unixAddress.FindStringSubmatch(addr); m != nil {
		return m[1]
	}
	return ""
}

// tcpAddress returns a free loopback port for a Unix socket, because the faults need TCP.
func tcpAddress(addr string) string {
	if SocketPath(addr) != "" {
		return "127.0.0.1:0"
	}
	return addr
}

// forwardSocket listens on addr if that is a Unix socket, and forwards its connections to target.
func (in *Inbox) forwardSocket(addr, target string) error {
	m := unixAddress.FindStringSubmatch(addr)
	if m == nil {
		return nil
	}
	if file, err := os.Lstat(m[1]); err == nil && file.Mode().Type() == fs.ModeSocket {
		if conn, err := net.Dial("unix", m[1]); err == nil {
			_ = conn.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(m[1]) // an earlier run has left it; Listen reports a failure
		}
	}
	l, err := net.Listen("unix", m[1])
	if err != nil {
		return err
	}
	in.servers = append(in.servers, l)
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client, target)
		}
	}()
	mode, _ := strconv.ParseUint(m[2], 8, 32)
	return os.Chmod(m[1], fs.FileMode(mode))
}

func forward(client net.Conn, target string) {
	defer func() { _ = client.Close() }()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.(*net.TCPConn).CloseWrite()
	}()
	_, _ = io.Copy(client, server)
}
