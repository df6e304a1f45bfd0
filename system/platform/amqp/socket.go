package amqp

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"
)

// socket is a net.Conn with a write timeout. If [socket.closeAfter] has closed it, its reads and writes fail with
// the cause, which amqp091-go passes on as the reason for the end of the connection.
type socket struct {
	net.Conn
	cause atomic.Pointer[error]
}

func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if err != nil {
		return n, s.causeOr(err)
	}
	return n, nil
}

func (s *socket) Write(b []byte) (int, error) {
	if err := s.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return 0, s.causeOr(err)
	}
	n, err := s.Conn.Write(b)
	if err != nil {
		return n, s.causeOr(err)
	}
	return n, nil
}

// closeAfter closes the socket when the timeout has passed or ctx has ended, unless stop is called before.
// The context that it returns ends at the same time.
func (s *socket) closeAfter(ctx context.Context, timeout time.Duration) (limited context.Context, stop func()) {
	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	keepOpen := context.AfterFunc(limited, func() {
		cause := context.Cause(limited)
		s.cause.CompareAndSwap(nil, &cause)
		_ = s.Close()
	})
	return limited, func() {
		keepOpen()
		cancel()
	}
}

// causeOr returns why closeAfter has closed the socket, or err if it has not.
func (s *socket) causeOr(err error) error {
	if cause := s.cause.Load(); cause != nil {
		return *cause
	}
	return err
}
