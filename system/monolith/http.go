package monolith

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/support"
	"mailproof/system/platform/httpserver"
)

// Error is the answer to a request that failed: {"error": {"code": …, "message": …}}.
type Error struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

var (
	ErrNotFound    = &Error{http.StatusNotFound, "not_found", "no such order"}
	ErrConflict    = &Error{http.StatusConflict, "conflict", "there is another order with this id"}
	ErrUnknown     = &Error{http.StatusServiceUnavailable, "unknown", "the order may have been changed; repeat the request"}
	errUnavailable = &Error{http.StatusServiceUnavailable, "unavailable", "the database cannot be used now; nothing was changed; repeat the request"}
	errNotSending  = &Error{http.StatusServiceUnavailable, "unavailable", "no emails are sent until the database is prepared; the log says why if that fails"}
)

func invalid(why string) *Error { return &Error{http.StatusBadRequest, "invalid", why} }

func (s *Service) handler(server *httpserver.Server, pagePool *pgxpool.Pool) http.Handler {
	orders, mux := http.NewServeMux(), http.NewServeMux()
	orders.HandleFunc("POST /orders", s.servePlace)
	orders.HandleFunc("GET /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), s.cfg.StatementTimeout)
		defer cancel()
		o, err := read(ctx, s.pool, r.PathValue("id"))
		s.answer(w, o, err)
	})
	orders.HandleFunc("POST /orders/{id}/cancel", func(w http.ResponseWriter, r *http.Request) {
		o, err := s.Cancel(r.Context(), r.PathValue("id"))
		s.answer(w, o, err)
	})
	s.requests.Routes(mux, server)
	page := support.Handler(server, support.Config{
		Program: "monolithd", ReadToken: s.cfg.SupportToken, Pool: pagePool, Delivery: s.cfg.delivery(), Operator: Operator{s}.Dead(),
		Lanes: s.cfg.types(), Pause: func(contract.MailType) string { return s.worker.PauseReason() }, Retention: s.cfg.Retention, Log: s.log,
		Router: s.accounts.Router, Outages: s.outages, Readiness: s.readiness,
	})
	mux.Handle("GET /support/", page)
	mux.Handle("POST /support/", page)
	mux.Handle("/", server.Private(orders))
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.metrics.Registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { s.answer(w, "ok", nil) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if !s.sending.Load() {
			refuse(w, errNotSending)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
		defer cancel()
		s.answer(w, "ok", s.databaseHealth(ctx))
	})
	return mux
}

func (s *Service) servePlace(w http.ResponseWriter, r *http.Request) {
	type request struct {
		ID string `json:"id"`
		contract.EventData
	}
	var asked request
	var raw bytes.Buffer
	if err := httpserver.ReadJSON(io.TeeReader(r.Body, &raw), &asked); err != nil {
		s.answer(w, nil, invalid(err.Error()))
		return
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(raw.Bytes(), &fields) // it was read as an object
	o, err := s.Place(r.Context(), asked.ID, asked.EventData)
	s.answer(w, struct {
		Order
		Ignored []string `json:"ignored,omitempty"`
	}{o, httpserver.IgnoredFields[request](fields, "phone")}, err)
}

func (s *Service) answer(w http.ResponseWriter, body any, err error) {
	if err == nil {
		httpserver.JSON(w, http.StatusOK, body)
		return
	}
	public := errUnavailable
	if !errors.As(err, &public) && delivery.IsDataError(err) {
		public = invalid("Postgres cannot store this text")
	}
	if public.Status >= http.StatusInternalServerError {
		s.log.Error("request failed", "code", public.Code, "error", err)
	}
	refuse(w, public)
}

func refuse(w http.ResponseWriter, e *Error) {
	httpserver.JSON(w, e.Status, map[string]*Error{"error": e})
}
