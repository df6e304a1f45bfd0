package socket

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// bodyServer has room for 5,000 bytes of bodies.
type bodyServer struct {
	t    *testing.T
	l    *Listener
	half chan *Conn // receives a connection when the first half of its body was read
}

func newBodyServer(t *testing.T) *bodyServer {
	l, err := Open("127.0.0.1:0")
	require.NoError(t, err)
	l.maxBodies = 5000
	s := &bodyServer{t, l, make(chan *Conn, 1)}
	srv := HTTPServer(t.Context(), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.ReadFull(r.Body, make([]byte, r.ContentLength/2))
		s.half <- HTTPConn(r.Context()).(*Conn)
		_, _ = io.Copy(io.Discard, r.Body)
	}), time.Hour)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() { _ = srv.Close() })
	return s
}

func (s *bodyServer) dial() net.Conn {
	c, err := net.Dial("tcp", s.l.Addr().String())
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = c.Close() })
	require.NoError(s.t, c.SetDeadline(time.Now().Add(time.Minute)))
	return c
}

// sendHalf sends n of 2n bytes. It returns when the server waits for the rest: until then the
// connection does not count as slow.
func (s *bodyServer) sendHalf(c net.Conn, n int) net.Conn {
	_, err := fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 2*n, strings.Repeat("x", n))
	require.NoError(s.t, err)
	select {
	case accepted := <-s.half:
		require.Eventually(s.t, func() bool { return accepted.waiting.Load() != 0 }, time.Minute, time.Millisecond)
	case <-time.After(time.Minute):
		require.FailNow(s.t, "the server did not read the request")
	}
	return c
}

func (s *bodyServer) requireAnswer(c net.Conn, rest int) {
	_, err := c.Write(make([]byte, rest))
	require.NoError(s.t, err)
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	require.NoError(s.t, err)
	require.Equal(s.t, http.StatusOK, r.StatusCode)
}

func (s *bodyServer) requireClosed(c net.Conn) {
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(s.t, err, io.EOF)
}

// TestHalfSentBodiesAreBounded: the oldest half of a body makes room for the next request.
func TestHalfSentBodiesAreBounded(t *testing.T) {
	s := newBodyServer(t)
	var slow []net.Conn
	for range 6 {
		slow = append(slow, s.sendHalf(s.dial(), 1000))
	}
	s.requireClosed(slow[0])
	s.requireAnswer(slow[5], 1000)
}

func TestOnlyBodiesMakeRoomAndAsManyAsNeeded(t *testing.T) {
	s := newBodyServer(t)
	idle := s.dial()
	var slow []net.Conn
	for range 5 {
		slow = append(slow, s.sendHalf(s.dial(), 1000))
	}
	s.sendHalf(s.dial(), 2000)
	s.l.mu.Lock()
	held := s.l.bodies
	s.l.mu.Unlock()
	require.EqualValues(t, 5000, held)
	s.requireClosed(slow[0])
	s.requireClosed(slow[1])
	s.requireAnswer(s.sendHalf(idle, 10), 10)
}
