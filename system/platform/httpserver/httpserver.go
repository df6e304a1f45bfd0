// Package httpserver serves HTTP for bookingd and notifyd. It guarantees that no
// client stops the others:
//
//   - A handler starts when the whole request has arrived: within 5 s, with at most
//     16 KB of headers and 64 KB of body. [Server.Stream] is the exception.
//   - There are at most 2,000 connections. One more closes the connection whose client
//     has kept the server waiting for longest: with half a request, with no request,
//     or with an answer that it does not read.
//   - At most [Config.AtOnce] requests are processed at once. One more waits for a second
//     and then gets 503, so a server with too many clients works for those that still
//     wait, and not for those that have given up. Health and metrics are not counted: they
//     answer while the handlers are busy.
//
// [Server.Private] decides who may call: see access.go.
package httpserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"
	"unicode/utf8"

	"mailproof/system/platform/httpserver/sendtoken"
	"mailproof/system/platform/terminal"
)

const (
	// MaxBody of a request that is not streamed, in bytes.
	MaxBody = 64 << 10

	maxHeader      = 16 << 10
	maxRequests    = 300
	waitTimeout    = time.Second      // of a request that finds all handlers busy
	requestTimeout = 5 * time.Second  // headers and body together
	silenceTimeout = 30 * time.Second // of a client that streams a body or reads an answer
	// idleTimeout is longer than that of load balancers, which is 60 s at AWS and 10 min at
	// Google: they would send a request over a connection that is being closed here.
	idleTimeout = 11 * time.Minute
)

// connections is how many a server accepts: 2,000, or fewer if the process may not open enough
// files.
func connections() int {
	most := 2000
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err == nil {
		most = int(min(uint64(most), files.Cur*2/5))
	}
	return most
}

type Config struct {
	Addr string
	// Token that a caller of a private route must send. See [CheckToken].
	Token string
	// Auth decides while Token is empty.
	Auth Auth
	// TokenName is the variable that sets Token; refused callers read it.
	TokenName string
	// SendTokens, as "NAME:PREFIX:TOKEN,…", reach only the routes of notifications, with keys of their prefix.
	SendTokens string
	// AtOnce is how many requests are processed at once, default 300. Where each needs a
	// database connection, it is the size of the pool.
	AtOnce int
	// Refuse answers a request that no handler gets.
	Refuse func(w http.ResponseWriter, status int, reason string)
	// OnPanic is called for a panic in a handler. Default: a line in the log.
	OnPanic func(ctx context.Context, task string, err error)
	Log     *slog.Logger
}

type Server struct {
	cfg      Config
	listener *listener
	requests chan struct{} // one element for each request that is processed
	timeout  time.Duration // of a request
	origins  http.CrossOriginProtection
	senders  map[string]sendtoken.Caller // by token
}

// Listen binds the address.
func Listen(ctx context.Context, cfg Config) (*Server, error) {
	senders, err := sendtoken.Parse(cfg.SendTokens, cfg.Token)
	if err != nil {
		return nil, fmt.Errorf("send tokens: %w", err)
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", cfg.Addr)
	if err != nil {
		return nil, fmt.Errorf("http: %w", err)
	}
	if cfg.OnPanic == nil {
		cfg.OnPanic = func(_ context.Context, task string, err error) {
			cfg.Log.Error("request failed by a panic", "task", task, "error", err)
		}
	}
	return &Server{
		cfg: cfg, requests: make(chan struct{}, cmp.Or(cfg.AtOnce, maxRequests)), timeout: requestTimeout, senders: senders,
		listener: &listener{Listener: l, most: connections(), open: map[*conn]time.Time{}},
	}, nil
}

func (s *Server) Addr() string { return s.listener.Addr().String() }

// Run serves until ctx ends, and then for at most drain, until the requests in
// progress are answered.
func (s *Server) Run(ctx context.Context, h http.Handler, drain time.Duration) error {
	srv := &http.Server{
		Handler: arrived(s.recovered(h)), ReadTimeout: s.timeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
	}
	stopped := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drain)
		defer cancel()
		if srv.Shutdown(ctx) == nil {
			return
		}
		if n := len(s.requests); n > 0 {
			s.cfg.Log.Warn("HTTP requests in progress stopped", "requests", n, "after", drain.String())
		}
		_ = srv.Close()
	})
	if err := srv.Serve(s.listener); stop() || !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("http: %w", err)
	}
	<-stopped
	return nil
}

// arrived makes the connection of a request one of the last to be closed.
func arrived(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connOf(r).waits()
		h.ServeHTTP(w, r)
	})
}

// Public returns a handler that anybody may call.
func (s *Server) Public(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		awaitBody(w, r)
		s.process(w, r, h)
	})
}

// PublicApart is Public for a handler that must not wait for the others. It has 300 places of its own, whatever
// [Config.AtOnce] is, and busy answers a request that gets none.
func (s *Server) PublicApart(h, busy http.Handler) http.Handler {
	places := make(chan struct{}, maxRequests)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		awaitBody(w, r)
		if !serveIn(places, w, r, h) {
			busy.ServeHTTP(w, r)
		}
	})
}

// awaitBody reads the request's body into memory.
func awaitBody(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBody))
	if err == nil {
		err = io.EOF
		connOf(r).complete()
	}
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body), failing{err})) // the handler answers to a bad body
}

// Private returns a handler that only authorised callers reach.
func (s *Server) Private(h http.Handler) http.Handler { return s.authorised(s.Public(h)) }

// Stream is Private for a body of any length, which the handler reads while it
// arrives. It may answer before the end.
func (s *Server) Stream(h http.Handler) http.Handler {
	return readingRest(s.authorised(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b := r.Body.(*body)
		b.patient = true
		r.Body = stream{b, s}
		s.process(w, r, h)
	})))
}

// takePlace waits for one of the places of the handlers.
func takePlace(ctx context.Context, places chan struct{}) bool {
	// A free place first: if the process stands still past waitTimeout, the select below chooses at random.
	select {
	case places <- struct{}{}:
		return true
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	select {
	case places <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *Server) process(w http.ResponseWriter, r *http.Request, h http.Handler) {
	if !serveIn(s.requests, w, r, h) {
		s.cfg.Refuse(w, http.StatusServiceUnavailable, "too many requests at once; nothing was done; repeat the request")
	}
}

// serveIn calls h in one of the places, and reports whether it got one.
func serveIn(places chan struct{}, w http.ResponseWriter, r *http.Request, h http.Handler) bool {
	if !takePlace(r.Context(), places) {
		return false
	}
	defer func() { <-places }()
	connOf(r).works()
	defer connOf(r).waits()
	h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), placesKey{}, places)))
	return true
}

type placesKey struct{}

// Aside leaves the place of a request's handler to another one during wait, which must need no database connection of
// its own. With a context that is no request's, it only calls wait.
func Aside(ctx context.Context, wait func()) {
	if places, ok := ctx.Value(placesKey{}).(chan struct{}); ok {
		<-places
		defer func() { places <- struct{}{} }()
	}
	wait()
}

type failing struct{ error }

func (f failing) Read([]byte) (int, error) { return 0, f.error }

// stream is a body whose client may take any time, but not be silent. While it waits,
// another request is processed.
type stream struct {
	*body
	server *Server
}

func (s stream) Read(p []byte) (int, error) {
	<-s.server.requests
	n, err := s.body.Read(p)
	s.server.requests <- struct{}{}
	s.conn.works()
	return n, err
}

// JSON answers with body. Characters that control a terminal are escaped, because
// operators read answers there.
func JSON(w http.ResponseWriter, status int, body any) {
	var text bytes.Buffer
	_ = json.NewEncoder(terminal.Writer(&text)).Encode(body) // the services' own types
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(text.Len())) // the response is whole while the request still arrives
	w.WriteHeader(status)
	_, _ = text.WriteTo(w) // the client has gone
}

// ReadJSON reads exactly one JSON value. It refuses text that is not UTF-8, because
// encoding/json would replace parts of a name.
func ReadJSON(body io.Reader, into any) error {
	raw, err := io.ReadAll(body)
	if err == nil && !utf8.Valid(raw) {
		err = errors.New("not UTF-8")
	}
	if err == nil {
		err = json.Unmarshal(raw, into)
	}
	var wrong *json.UnmarshalTypeError
	if errors.As(err, &wrong) { // its text names types of this program
		err = fmt.Errorf("%s must not be a JSON %s", cmp.Or(RefusedField(wrong), "the body"), wrong.Value)
	}
	return err
}
