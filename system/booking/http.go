package booking

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/retry"
)

// API is the service over HTTP. Every answer is JSON; an error is
//
//	{"error": {"code": "conflict", "message": "…"}}
//
// with the codes invalid (400), forbidden (401, 403), not_found (404), conflict
// (409), too_large (413), unknown (503: it may have happened, repeat) and
// unavailable (503: it did not happen, repeat).
type API struct {
	service  *Service
	log      *slog.Logger
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

// NewAPI makes the handlers and registers their metrics.
func NewAPI(s *Service, reg prometheus.Registerer, log *slog.Logger) *API {
	a := &API{
		service: s, log: log,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "booking_requests_total", Help: "Requests by operation and result; unknown means that the reply to the commit was lost.",
		}, []string{"op", "result"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "booking_request_seconds", Help: "Time to respond, by operation.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14),
		}, []string{"op"}),
	}
	reg.MustRegister(a.requests, a.seconds)
	return a
}

// Register adds the routes to mux.
func (a *API) Register(mux *http.ServeMux) {
	mux.HandleFunc("POST /bookings", a.handle("create", a.create))
	mux.HandleFunc("GET /bookings/{id}", a.handle("get", a.get))
	for _, op := range []Op{Confirm, Cancel, Reopen} {
		mux.HandleFunc("POST /bookings/{id}/"+string(op), a.handle(string(op), a.transition(op)))
	}
}

type reply struct {
	status int
	body   any
}

func (a *API) handle(op string, h func(*http.Request) (reply, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		begin := time.Now()
		r.Body = http.MaxBytesReader(w, r.Body, httpserver.MaxBody)
		var rep reply
		err := retry.Safely(func() (err error) { rep, err = h(r); return err })
		result := "ok"
		if err != nil {
			rep, result = a.failure(r, op, err)
		}
		write(w, rep)
		a.requests.WithLabelValues(op, result).Inc()
		a.seconds.WithLabelValues(op).Observe(time.Since(begin).Seconds())
	}
}

func write(w http.ResponseWriter, rep reply) {
	if rep.status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	httpserver.JSON(w, rep.status, rep.body)
}

// Refuse answers a request that no handler gets: see [httpserver.Config].
func Refuse(w http.ResponseWriter, status int, reason string) {
	code := "forbidden"
	if status >= http.StatusInternalServerError {
		code = "unavailable"
	}
	write(w, errorReply(status, code, reason, nil))
}

func (a *API) create(r *http.Request) (reply, error) {
	var req Request
	var raw bytes.Buffer
	if err := decode(io.TeeReader(r.Body, &raw), &req, true); err != nil {
		return reply{}, err
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(raw.Bytes(), &fields) // decode has read it as an object
	ignored := req.readChannel(fields)
	b, isNew, err := a.service.Create(r.Context(), req)
	if err != nil {
		return reply{}, err
	}
	if isNew {
		return reply{http.StatusCreated, created{b, ignored}}, nil
	}
	return reply{http.StatusOK, created{b, ignored}}, nil
}

func (a *API) get(r *http.Request) (reply, error) {
	b, err := a.service.Get(r.Context(), r.PathValue("id"))
	if err != nil {
		return reply{}, err
	}
	mail, err := a.service.Mail(r.Context(), b)
	if err != nil {
		return reply{}, err
	}
	sms, err := a.service.SMS(r.Context(), b)
	return reply{http.StatusOK, struct {
		Booking
		Mail *Mail `json:"mail,omitempty"`
		SMS  *Mail `json:"sms,omitempty"`
	}{b, mail, sms}}, err
}

// transition answers with the booking and whether this request changed it.
func (a *API) transition(op Op) func(*http.Request) (reply, error) {
	return func(r *http.Request) (reply, error) {
		var seen struct {
			Generation int `json:"generation"` // that the client has seen
		}
		if err := decode(r.Body, &seen, false); err != nil {
			return reply{}, err
		}
		if seen.Generation < 0 {
			return reply{}, &InvalidError{"generation", "must not be negative"}
		}
		b, changed, err := a.service.Transition(r.Context(), op, r.PathValue("id"), seen.Generation)
		return reply{http.StatusOK, struct {
			Booking
			Changed bool `json:"changed"`
		}{b, changed}}, err
	}
}

var errTooLarge = fmt.Errorf("the body exceeds %d bytes", httpserver.MaxBody)

// decode reads exactly one JSON value. Unknown fields are ignored: clients may
// be newer than the server (A2-09). An empty body is an empty object unless it
// is needed.
func decode(body io.Reader, into any, needed bool) error {
	raw, err := io.ReadAll(body)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return errTooLarge
	case err == nil && len(bytes.TrimSpace(raw)) == 0 && !needed:
		return nil
	case err == nil:
		err = httpserver.ReadJSON(bytes.NewReader(raw), into)
	}
	if err != nil {
		return &InvalidError{"body", "is not usable JSON: " + err.Error()}
	}
	return nil
}

func (a *API) failure(r *http.Request, op string, err error) (reply, string) {
	status, code := classify(err)
	message := err.Error()
	if status >= http.StatusInternalServerError {
		a.log.ErrorContext(r.Context(), "request failed", "op", op, "booking", r.PathValue("id"), "code", code, "error", err)
		message = publicMessage(code) // database errors are not shown to clients
	}
	var c *ConflictError
	if errors.As(err, &c) && c.Booking.ID != "" {
		return errorReply(status, code, message, &c.Booking), code
	}
	return errorReply(status, code, message, nil), code
}

func errorReply(status int, code, message string, b *Booking) reply {
	type details struct {
		Code    string   `json:"code"`
		Message string   `json:"message"`
		Booking *Booking `json:"booking,omitempty"`
	}
	return reply{status, map[string]details{"error": {code, message, b}}}
}

func classify(err error) (status int, code string) {
	var invalid *InvalidError
	var conflict *ConflictError
	switch {
	case errors.As(err, &invalid):
		return http.StatusBadRequest, "invalid"
	case errors.Is(err, errTooLarge):
		return http.StatusRequestEntityTooLarge, "too_large"
	case errors.Is(err, ErrNotFound):
		return http.StatusNotFound, "not_found"
	case errors.As(err, &conflict):
		return http.StatusConflict, "conflict"
	case errors.Is(err, ErrOutcomeUnknown), errors.Is(err, retry.ErrOwnFault): // a panic, also after the commit
		return http.StatusServiceUnavailable, "unknown"
	default:
		return http.StatusServiceUnavailable, "unavailable"
	}
}

func publicMessage(code string) string {
	if code == "unknown" {
		return ErrOutcomeUnknown.Error()
	}
	return "the booking database cannot be used now; nothing was done; repeat the request"
}
