//go:build linux

// Package standin lets this process listen at an address inside a network of containers.
//
// Only root can enter the network of a container. So this program runs once more, in a container
// that has nothing else, opens the sockets there, and hands them over. It reads no connection
// itself, and ends when this process closes the [StandIn] or dies.
package standin

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
)

// marker holds the path of the socket at which the process outside waits.
const marker = "MAILPROOF_STAND_IN"

// Any program that imports the package can be a stand-in, without a line in its main.
func init() {
	path := os.Getenv(marker)
	if path == "" {
		return
	}
	if err := serve(path); !errors.Is(err, io.EOF) {
		fmt.Fprintln(os.Stderr, "stand-in:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// serve answers each port with a socket that listens there, and a network namespace by moving its interface
// there. After a failure, it answers with the text of the error.
func serve(path string) error {
	outside, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: path})
	if err != nil {
		return err
	}
	for {
		port := make([]byte, portSize)
		control := make([]byte, syscall.CmsgSpace(4))
		_, controls, _, _, err := outside.ReadMsgUnix(port, control)
		if err != nil {
			return err
		}
		if controls > 0 {
			err = giveInterface(outside, control[:controls])
		} else {
			err = handOver(outside, binary.BigEndian.Uint16(port))
		}
		if err == nil {
			continue
		}
		if _, err := io.WriteString(outside, err.Error()); err != nil {
			return err
		}
	}
}

const portSize = 2

func handOver(to *net.UnixConn, port uint16) error {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{Port: int(port)})
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	return errors.Join(raw.Control(func(fd uintptr) {
		_, _, err = to.WriteMsgUnix([]byte{0}, syscall.UnixRights(int(fd)), nil)
	}), err)
}

// StandIn is the connection to the program in the container.
type StandIn struct {
	mu     sync.Mutex
	inside *net.UnixConn
}

// Start makes a socket at path, in a folder that other users cannot enter, and calls run. That must
// start a container of an empty image, with these options of "docker run" and this command.
func Start(ctx context.Context, path string, run func(options []string, command string) error) (*StandIn, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return meet(ctx, path, func() error {
		options := []string{
			"--read-only", "--cap-drop=ALL", "--security-opt=label=disable", "--env=" + marker + "=/socket",
			mount(path, "/socket"), mount(self, "/mailproof"),
		}
		for _, libraries := range []string{"/lib", "/lib64", "/usr/lib", "/usr/lib64", "/nix/store"} { // for a program that is not static
			if _, err := os.Stat(libraries); err == nil {
				options = append(options, mount(libraries, libraries))
			}
		}
		return run(options, "/mailproof")
	})
}

// mount is an option whose fields are those of a CSV file.
func mount(source, target string) string {
	return `--mount=type=bind,readonly,"source=` + strings.ReplaceAll(source, `"`, `""`) + `",target=` + target
}

func meet(ctx context.Context, path string, start func() error) (*StandIn, error) {
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Close() }()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	if err := os.Chmod(path, 0o666); err != nil { // the container has another user
		return nil, err
	}
	if err := start(); err != nil {
		return nil, err
	}
	inside, err := l.AcceptUnix()
	if err != nil {
		return nil, fmt.Errorf("mailproof did not start in a container: %w", errors.Join(context.Cause(ctx), err))
	}
	return &StandIn{inside: inside}, nil
}

// Listen opens a port of the container.
func (s *StandIn) Listen(port uint16) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := binary.Write(s.inside, binary.BigEndian, port); err != nil {
		return nil, err
	}
	text, control := make([]byte, 256), make([]byte, syscall.CmsgSpace(4))
	n, controls, _, _, err := s.inside.ReadMsgUnix(text, control)
	if err != nil {
		return nil, err
	}
	socket, err := receivedFile(control[:controls])
	if err != nil {
		return nil, fmt.Errorf("no socket for port %d: %s: %w", port, text[:n], err)
	}
	defer func() { _ = socket.Close() }()
	return net.FileListener(socket)
}

func receivedFile(control []byte) (*os.File, error) {
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil || len(messages) != 1 {
		return nil, errors.Join(errors.New("no file was received"), err)
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fds[0]), "received"), nil
}

// Close ends the program in the container.
func (s *StandIn) Close() error { return s.inside.Close() }
