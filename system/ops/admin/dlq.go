package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/httpserver"
)

// Operator does what operators ask for: see [dlq.Operator].
type Operator interface {
	List(ctx context.Context, r dlq.Request) ([]dlq.Mail, error)
	Inspect(ctx context.Context, r dlq.Request) (*dlq.Case, error)
	Replay(ctx context.Context, r dlq.Request) (*dlq.Report, error)
	Discard(ctx context.Context, r dlq.Request) (*dlq.Report, error)
	SendAgain(ctx context.Context, r dlq.Request) (*dlq.Mail, error)
}

// dlqRoutes serves the operations of the commands dlq and send-again.
func (s *Server) dlqRoutes(mux *http.ServeMux) {
	o := s.cfg.Operator
	mux.HandleFunc("GET /admin/dlq", operation(s, fromQuery, o.List))
	mux.HandleFunc("GET /admin/mail", operation(s, fromQuery, o.Inspect))
	mux.HandleFunc("POST /admin/dlq/replay", operation(s, fromBody, o.Replay))
	mux.HandleFunc("POST /admin/dlq/discard", operation(s, fromBody, o.Discard))
	mux.HandleFunc("POST /admin/mail/send-again", operation(s, fromBody, o.SendAgain))
}

// failed is the answer to a request that failed. Done is what a replay or a discard
// had done until then.
type failed struct {
	Error string      `json:"error"`
	Hint  string      `json:"hint,omitempty"`
	Done  *dlq.Report `json:"done,omitempty"`
}

func operation[T any](
	s *Server, read func(*http.Request) (dlq.Request, error), do func(context.Context, dlq.Request) (T, error),
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var result T
		req, err := read(r)
		if err == nil {
			result, err = do(r.Context(), req)
		}
		if err == nil {
			httpserver.JSON(w, http.StatusOK, result)
			return
		}
		status, text := s.failure(err)
		done, _ := any(result).(*dlq.Report)
		answer := failed{Error: text, Done: done}
		if unknown, ok := errors.AsType[*dlq.UnknownKey](err); ok {
			answer.Hint = unknown.Hint
		}
		httpserver.JSON(w, status, answer)
	}
}

func fromQuery(r *http.Request) (req dlq.Request, err error) {
	q, err := query(r, "type", "reason", "older_than", "key", "booking", "limit")
	if err != nil {
		return req, fmt.Errorf("%w: %w", dlq.ErrInvalid, err)
	}
	req = dlq.Request{
		Type: q.Get("type"), Reason: q.Get("reason"), OlderThan: q.Get("older_than"), Key: q.Get("key"), Booking: q.Get("booking"),
	}
	if text := q.Get("limit"); text != "" {
		if req.Limit, err = strconv.Atoi(text); err != nil || req.Limit == 0 {
			return req, fmt.Errorf("%w: limit is %q, must be a number above 0", dlq.ErrInvalid, text)
		}
	}
	return req, nil
}

// repeatable parameters are lists.
var repeatable = []string{"ignore_column", "send_if"}

// query returns the parameters of a request. One that is unknown, malformed or repeated is an
// error: without it, the answer would be to another question.
func query(r *http.Request, known ...string) (url.Values, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("query: %w", err)
	}
	for name, values := range q {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown parameter %q: use %s", name, strings.Join(known, ", "))
		}
		if !slices.Contains(repeatable, name) && len(slices.Compact(values)) > 1 {
			return nil, fmt.Errorf("parameter %s has several values, must have one", name)
		}
	}
	return q, nil
}

func fromBody(r *http.Request) (req dlq.Request, err error) {
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return req, fmt.Errorf("%w: Content-Type must be application/json", dlq.ErrInvalid)
	}
	dec := json.NewDecoder(r.Body)
	dec.DisallowUnknownFields() // a misspelt filter would select everything
	if err := dec.Decode(&req); err != nil {
		return req, fmt.Errorf("%w: body: %w", dlq.ErrInvalid, err)
	}
	return req, nil
}

func (s *Server) failure(err error) (status int, text string) {
	var refused *delivery.SendAgainRefused
	switch {
	case errors.Is(err, dlq.ErrInvalid):
		return http.StatusBadRequest, err.Error()
	case errors.Is(err, delivery.ErrNoRow):
		return http.StatusNotFound, delivery.ErrNoRow.Error()
	case errors.As(err, &refused):
		return http.StatusConflict, refused.Error()
	}
	s.cfg.Log.Warn("request about dead emails failed", "error", err)
	if errors.Is(err, dlq.ErrMayBeMade) { // not 503, which programs repeat
		return http.StatusInternalServerError, dlq.ErrMayBeMade.Error()
	}
	return http.StatusServiceUnavailable, "the database or RabbitMQ did not answer: repeat the request"
}
