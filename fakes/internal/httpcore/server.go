// Package httpcore is what all fake HTTP APIs share: listeners with and without TLS, the stages of a
// request, the faults that a rule can inject at each, and the request's rows in the ledger. A [Provider]
// adds how requests are read and how replies look.
//
// Guarantees:
//
//   - Whoever has read a reply, or seen the connection close, finds that in the ledger.
//   - No header of a request is recorded but its User-Agent.
//
// It imports nothing of this module but the other packages of fakes/.
package httpcore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/base"
	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/shared"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

// Port is a further address to listen on.
type Port struct {
	Addr string
	TLS  bool
}

// Options are those of package resendapi, with the same defaults.
type Options struct {
	Addr, ControlAddr string
	More              []Port
	TLS               *tls.Config
	Seed              uint64
	Vocabulary        script.Vocabulary
	NoMagic           bool
	Clock             func() int64
	MaxConnections    int
	OnLine            func(session int64, line ledger.Line)
	// Shared replaces the server's own rules, holds and ledger. Transport is its name among the others.
	Shared    *shared.State
	Transport string

	BodyTimeout, IdleTimeout, HoldTimeout, HangTimeout time.Duration
}

// Server listens from [Open] on, and answers from [Server.Serve] on.
type Server struct {
	Fake    *base.Fake
	Engine  *script.Engine
	Ledger  *ledger.Ledger
	Random  *Random
	Started time.Time

	opt       Options
	holds     *script.Holds
	pauses    *script.Holds      // delays: holds that nobody releases
	listeners []*socket.Listener // of Addr, then of More
	http      *http.Server       // nil before Serve
	control   *control.Side      // nil without an address of its own
	done      chan struct{}      // closed by Close
	served    chan error
	running   sync.WaitGroup // requests and connections at stage connect

	unknown, handshakes oddities

	mu       sync.Mutex
	closing  bool
	nextConn int64
	conns    map[*conn]struct{}
}

// Open listens on all addresses of the API.
func Open(opt Options) (*Server, error) {
	opt.BodyTimeout = cmp.Or(opt.BodyTimeout, 2*time.Minute)
	opt.HoldTimeout = cmp.Or(opt.HoldTimeout, 10*time.Minute)
	opt.HangTimeout = cmp.Or(opt.HangTimeout, 10*time.Minute)
	s := &Server{
		Started: time.Now(), Engine: script.NewEngine(opt.Seed, opt.Vocabulary), Ledger: ledger.New(), Random: NewRandom(opt.Seed),
		opt: opt, holds: script.NewHolds(), pauses: script.NewHolds(),
		done: make(chan struct{}), served: make(chan error, 1), conns: map[*conn]struct{}{},
	}
	for _, p := range slices.Concat([]Port{{Addr: cmp.Or(opt.Addr, "127.0.0.1:0")}}, opt.More) {
		if p.TLS && opt.TLS == nil {
			return nil, errors.Join(fmt.Errorf("port %s has TLS, and Options.TLS is nil", p.Addr), s.Close())
		}
		l, err := socket.Open(p.Addr)
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
		s.listeners = append(s.listeners, l)
	}
	s.Ledger.Clock = opt.Clock // a shared ledger is in use already, and keeps its own
	if all := opt.Shared; all != nil {
		s.Engine, s.holds, s.Ledger = all.Engine.Share(opt.Transport, opt.Vocabulary), all.Holds, all.Ledger
	}
	s.Engine.Magic = !opt.NoMagic
	s.Fake = base.New(s.Engine, s.holds, s.Ledger, s.listeners[0]).WithListeners(s.listeners[1:]...)
	return s, nil
}

// OnAdvance adds a function that is called after the clock was moved. Call it before Serve.
func (s *Server) OnAdvance(f func()) {
	before := s.Engine.OnAdvance
	s.Engine.OnAdvance = func() {
		if before != nil {
			before()
		}
		f()
	}
}

// Serve hands each request to route, and those below /_control/ to side. After an error the server must be closed.
func (s *Server) Serve(route func(*Call), side http.Handler) (err error) {
	if s.opt.ControlAddr != "" {
		if s.control, err = control.Serve(s.opt.ControlAddr, side); err != nil {
			return fmt.Errorf("control API: %w", err)
		}
	}
	a := acceptor{s.listeners[0], s, make(chan *conn)}
	ctx, stop := context.WithCancel(context.Background())
	s.http = socket.HTTPServer(ctx, s.handler(route, http.StripPrefix("/_control", side)), s.opt.BodyTimeout)
	s.http.IdleTimeout = cmp.Or(s.opt.IdleTimeout, s.http.IdleTimeout)
	go a.run(s.listeners[0], nil)
	for i, p := range s.opt.More {
		go a.run(s.listeners[i+1], s.tlsOf(p))
	}
	go func() {
		defer stop()
		err := s.http.Serve(a)
		if errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) {
			err = nil
		}
		s.served <- err
	}()
	return nil
}

// tlsOf offers only HTTP/1.1: with HTTP/2, one closed connection would end many requests.
func (s *Server) tlsOf(p Port) *tls.Config {
	if !p.TLS {
		return nil
	}
	config := s.opt.TLS.Clone()
	config.NextProtos = []string{"http/1.1"}
	return config
}

func (s *Server) handler(route func(*Call), side http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/_control/"):
			side.ServeHTTP(w, r)
		case r.URL.Path == "/_control":
			http.Redirect(w, r, "/_control/", http.StatusMovedPermanently)
		case isCrossOrigin(r):
			http.Error(w, "requests from web pages of other origins are refused", http.StatusForbidden)
		case !s.opt.Shared.Admits(w, r):
		case s.begin():
			defer s.running.Done()
			c := &Call{s: s, W: w, R: r, conn: socket.HTTPConn(r.Context()).(*conn), Client: ledger.Clip(r.Header.Get("User-Agent"))}
			c.number = c.conn.request(c.Client, r.Method+" "+r.URL.Path)
			c.conn.tellRequest(r)
			route(c)
		}
	})
}

// isCrossOrigin reports whether a browser sent the request for a foreign page. An image's request has no Origin.
func isCrossOrigin(r *http.Request) bool {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	_, host, _ := strings.Cut(origin, "://")
	return origin != "" && host != r.Host || site == "cross-site" || site == "same-site"
}

// Control is the control API and the page, for an api that says what only its provider knows.
func (s *Server) Control(api control.API) http.Handler {
	api.Engine, api.Holds, api.Ledger, api.Now = s.Engine, s.holds, s.Ledger, s.Fake.Now
	api.Stages = []script.Stage{StageHeaders, StageRequest, StageReserved, StageStored, StageReplied}
	forget := api.Forget
	api.Forget = func() {
		s.unknown.forget()
		s.handshakes.forget()
		forget()
	}
	if s.opt.ControlAddr != "" || s.opt.Shared != nil {
		// Without an address of its own the control API could shut itself out.
		api.Open = func(open bool) error {
			if open {
				return s.Fake.Listen()
			}
			return s.Fake.Refuse()
		}
	}
	if s.opt.Shared != nil {
		return s.opt.Shared.Join(api)
	}
	return control.Handler(api)
}

// URL of the API, without a slash at its end.
func (s *Server) URL() string { return "http://" + s.Fake.Addr() }

// ControlURL of the control API and the page, without a slash at its end.
func (s *Server) ControlURL() string { return cmp.Or(s.control.URL(), s.URL()+"/_control") }

// MoreAddrs are the addresses of Options.More.
func (s *Server) MoreAddrs() []string {
	var addrs []string
	for _, l := range s.listeners[1:] {
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

// Wall is the date on the movable clock.
func (s *Server) Wall() time.Time { return s.Started.Add(s.Engine.Now()) }

// Close ends all requests and returns when none is left. Call it once.
func (s *Server) Close() (err error) {
	s.mu.Lock()
	s.closing = true
	open := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()

	close(s.done)
	if s.opt.Shared == nil {
		s.holds.Close()
	}
	s.pauses.Close()
	for _, l := range s.listeners {
		err = errors.Join(err, l.Close())
	}
	for _, c := range open {
		_ = c.close(false)
	}
	if s.http != nil {
		err = errors.Join(err, s.http.Close(), s.control.Close(), <-s.served)
	}
	s.running.Wait()
	return err
}

// begin counts something that Close must wait for; false when it is too late.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closing {
		s.running.Add(1)
	}
	return !s.closing
}

func (s *Server) enter(c *conn) bool {
	sharedID := s.opt.Shared.NextConnection()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || (s.opt.MaxConnections > 0 && len(s.conns) >= s.opt.MaxConnections) {
		return false
	}
	s.nextConn++
	c.id = cmp.Or(sharedID, s.nextConn)
	s.conns[c] = struct{}{}
	return true
}

func (s *Server) leave(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}
