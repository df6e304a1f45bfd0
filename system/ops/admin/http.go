// Package admin serves notifyd's HTTP side: health, readiness, metrics, requests, campaigns,
// and what operators do with dead emails.
//
// It guarantees that /healthz says only that the process lives, because a restart
// does not repair a broker that is unavailable. /readyz fails only while the process
// cannot take a request, and its body has the result of every check. Recipients are masked.
//
// It decides nothing itself: the [Operator] and the [Campaigns] do, and
// [httpserver.Server] decides who may call them.
package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"mailproof/system/intake/request"
	"mailproof/system/platform/httpserver"
)

// Check is one entry in the body of /readyz. Ask returns nil if it is met.
type Check struct {
	Name string
	Ask  func(ctx context.Context) error
	// Required: the process cannot take a request without it, so /readyz fails.
	Required bool
}

type Config struct {
	HTTP      httpserver.Config // its Refuse is set here
	Registry  *prometheus.Registry
	Checks    []Check
	Operator  Operator
	Campaigns Campaigns
	// Requests serves /notifications. nil: there are no such routes.
	Requests *request.Service
	// Page returns the handler of the support page. nil: there is none.
	Page func(*httpserver.Server) http.Handler
	Log  *slog.Logger
	// CheckTimeout limits all checks of one request together.
	CheckTimeout time.Duration
}

type Server struct {
	cfg  Config
	http *httpserver.Server
}

// Listen binds the address.
func Listen(ctx context.Context, cfg Config) (*Server, error) {
	cfg.HTTP.Refuse = Refuse
	l, err := httpserver.Listen(ctx, cfg.HTTP)
	return &Server{cfg: cfg, http: l}, err
}

// Addr is the bound address.
func (s *Server) Addr() string { return s.http.Addr() }

// Run serves until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	return s.http.Run(ctx, s.handler(), 2*time.Second)
}

func (s *Server) handler() http.Handler {
	mux, private := http.NewServeMux(), http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /readyz", s.ready)
	// While the database is unavailable, serve the metrics that do not need it.
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.cfg.Registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.Handle("POST /campaigns/{id}/mails", s.http.Stream(http.HandlerFunc(s.sendCampaign)))
	mux.Handle("/", s.http.Private(private))
	if s.cfg.Requests != nil {
		s.cfg.Requests.Routes(mux, s.http)
	}
	if s.cfg.Page != nil {
		page := s.cfg.Page(s.http)
		mux.Handle("GET /support/", page)
		mux.Handle("POST /support/", page)
	}
	s.dlqRoutes(private)
	s.campaignRoutes(private)
	return mux
}

// Refuse answers a request that no handler gets: see [httpserver.Config].
func Refuse(w http.ResponseWriter, status int, reason string) {
	httpserver.JSON(w, status, failed{Error: reason})
}

func (s *Server) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), s.cfg.CheckTimeout)
	defer cancel()
	status, parts := http.StatusOK, map[string]string{}
	for _, c := range s.cfg.Checks {
		parts[c.Name] = "ok"
		err := c.Ask(ctx)
		if err == nil {
			continue
		}
		parts[c.Name] = s.http.Reason(r, err)
		if c.Required {
			status = http.StatusServiceUnavailable
		}
	}
	httpserver.JSON(w, status, parts)
}
