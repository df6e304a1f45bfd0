package control

import (
	"context"
	"errors"
	"net/http"
	"time"

	"mailproof/fakes/socket"
)

// Side is a control API that listens on an address of its own.
type Side struct {
	l      *socket.Listener
	srv    *http.Server
	stop   context.CancelFunc
	served chan error
}

// bodyTimeout bounds how long a client may take to send a body of at most maxBody.
const bodyTimeout = 10 * time.Second

// Serve listens on addr and serves h until Close.
func Serve(addr string, h http.Handler) (*Side, error) {
	l, err := socket.Open(addr)
	if err != nil {
		return nil, err
	}
	// Event streams end with this context, so that closing waits for nobody.
	ctx, stop := context.WithCancel(context.Background())
	side := &Side{l: l, stop: stop, served: make(chan error, 1), srv: socket.HTTPServer(ctx, h, bodyTimeout)}
	go func() { side.served <- side.srv.Serve(l) }()
	return side, nil
}

// URL of the API, "" for a nil Side.
func (s *Side) URL() string {
	if s == nil {
		return ""
	}
	return "http://" + s.l.Addr().String()
}

// closeTimeout bounds the wait for requests at Close; a client may have sent half of one.
const closeTimeout = time.Second

// Close ends all streams and requests. The nil Side has none.
func (s *Side) Close() error {
	if s == nil {
		return nil
	}
	s.stop()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := s.srv.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = s.srv.Close()
	}
	if served := <-s.served; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}
