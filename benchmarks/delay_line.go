package benchmarks

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"time"

	"mailproof/harness/proxybase"
)

// delayLine puts a distance between a server and its clients. Each write of a client arrives one delay later, however
// many others are on their way, as in a network. The slowness of package proxy would make them wait one after the other.
type delayLine struct {
	listener net.Listener
	all      sync.WaitGroup
}

func startDelayLine(server string, delay time.Duration) (*delayLine, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	l := &delayLine{listener: listener}
	proxybase.Accept(listener, &l.all, func(client net.Conn) {
		far, err := proxybase.Dial(context.Background(), server)
		if err != nil {
			proxybase.Reset(client)
			return
		}
		passDelayed(client, far, delay)
	})
	return l, nil
}

// close waits until the server or the client has ended each connection.
func (l *delayLine) close() error {
	err := l.listener.Close()
	l.all.Wait()
	return err
}

// passDelayed returns when one side has ended the connection, and has then closed the other.
func passDelayed(client, server net.Conn, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	const inFlight = 256
	pieces := make(chan piece, inFlight)
	var both sync.WaitGroup
	defer both.Wait()
	both.Go(func() {
		defer func() { _ = client.Close() }()
		_, _ = io.Copy(client, struct{ io.Reader }{server}) // without splice, which costs more for short replies
	})
	both.Go(func() {
		defer func() { _ = server.Close() }()
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			_, _ = server.Write(p.data) // the reader of the replies sees the failure too
		}
	})
	defer close(pieces)
	buffer := make([]byte, 32<<10)
	for {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		pieces <- piece{time.Now().Add(delay), bytes.Clone(buffer[:n])}
	}
}
