package request

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/httpserver/sendtoken"
	"mailproof/system/platform/logging"
)

// Routes adds the routes to mux. server decides who may call them.
func (s *Service) Routes(mux *http.ServeMux, server *httpserver.Server) {
	mux.Handle("POST /notifications", sendtoken.Accept(server.Stream(http.HandlerFunc(s.servePost))))
	mux.Handle("GET /notifications/{key}", sendtoken.Accept(server.Private(http.HandlerFunc(s.serveGet))))
	mux.Handle("POST /notifications/{key}/cancel", sendtoken.Accept(server.Private(http.HandlerFunc(s.serveCancel))))
}

// atOnce limits four things, each by itself: usual requests in the database, urgent ones, cancellations,
// and large bodies that have arrived. So a flood of requests leaves connections to the
// workers, and makes no urgent request wait.
const atOnce = 4

type places chan struct{}

var errBusy = errors.New("too many requests at once; nothing was done; repeat the request")

// take waits for a second at most.
func (p places) take(ctx context.Context) (leave func(), err error) {
	leave = func() { <-p }
	select {
	case p <- struct{}{}:
		return leave, nil
	default:
	}
	select {
	case p <- struct{}{}:
		return leave, nil
	case <-time.After(time.Second):
	case <-ctx.Done():
	}
	return nil, errBusy
}

// inPlace runs do in a place. It goes on if the caller hangs up, so that no connection is lost for that.
func (s *Service) inPlace(r *http.Request, p places, key string, do func(context.Context) error) error {
	if err := contract.CheckRequestKey(key); err != nil {
		return &Refusal{Reason: err.Error()}
	}
	if err := sendtoken.CheckKey(r, key); err != nil {
		return err
	}
	leave, err := p.take(r.Context())
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), s.cfg.Timeout)
	defer cancel()
	return do(ctx)
}

// stateInPlace is inPlace for a call that returns the request of the key.
func (s *Service) stateInPlace(r *http.Request, p places, key string, do func(context.Context, string) (delivery.Requested, error)) (out state, err error) {
	err = s.inPlace(r, p, key, func(ctx context.Context) error {
		got, err := do(ctx, key)
		if err != nil {
			return err
		}
		if c := sendtoken.Of(r); c.Name != "" && r.Method == http.MethodPost {
			s.cfg.Log.Info("send token used", "caller", c.Name, "route", r.Pattern, logging.DedupeKey, got.Row.DedupeKey)
		}
		out, err = s.stateOf(ctx, key, got)
		return err
	})
	return out, err
}

var errTooLarge = fmt.Errorf("%w: the body has more than %d bytes", contract.ErrTooLarge, contract.MaxRequestBytes)

// read returns the request. The caller calls done when it no longer needs it.
func (s *Service) read(r *http.Request) (asked contract.Request, done func(), err error) {
	done = func() {}
	if r.ContentLength > contract.MaxRequestBytes {
		return asked, done, errTooLarge
	}
	body, free, err := s.uploads.read(r.Context(), r.Body, r.ContentLength)
	defer free()
	switch {
	case errors.Is(err, errBusy):
		return asked, done, err
	case err != nil:
		return asked, done, &Refusal{Reason: "the body did not arrive whole: " + err.Error()}
	case len(body) > contract.MaxRequestBytes:
		return asked, done, errTooLarge
	}
	if len(body) >= smallBody {
		leave, err := s.large.take(r.Context())
		if err != nil {
			return asked, done, err
		}
		size := len(body)
		done = func() {
			leave()
			s.uploads.collect(size)
		}
	}
	if asked, err = contract.DecodeRequest(body); err != nil && !errors.Is(err, contract.ErrTooLarge) {
		err = &Refusal{Reason: err.Error()}
	}
	return asked, done, err
}

func (s *Service) servePost(w http.ResponseWriter, r *http.Request) {
	asked, done, err := s.read(r)
	defer done()
	if err != nil {
		if !errors.Is(err, errBusy) {
			s.cfg.Metrics.Request(outcomeInvalid)
		}
		s.fail(w, err)
		return
	}
	line := s.usual
	if asked.Urgent {
		line = s.urgent
	}
	got, err := s.stateInPlace(r, line, asked.Key, func(ctx context.Context, _ string) (delivery.Requested, error) { return s.ask(ctx, asked) })
	switch {
	case err != nil:
		s.fail(w, err)
	case got.isNew && got.Status != delivery.Cancelled:
		w.Header().Set("Location", "/notifications/"+asked.Key)
		httpserver.JSON(w, http.StatusCreated, got)
	default:
		httpserver.JSON(w, http.StatusOK, got)
	}
}

func (s *Service) serveGet(w http.ResponseWriter, r *http.Request) {
	got, err := s.stateInPlace(r, s.usual, r.PathValue("key"), s.cfg.Store.Requested)
	if err != nil {
		s.fail(w, err)
		return
	}
	httpserver.JSON(w, http.StatusOK, got)
}

func (s *Service) fail(w http.ResponseWriter, err error) {
	status, reason := http.StatusServiceUnavailable, err.Error()
	refusal, refused := errors.AsType[*Refusal](err)
	switch {
	case refused && refusal.Conflict:
		status = http.StatusConflict
	case refused:
		status = http.StatusBadRequest
	case errors.Is(err, sendtoken.ErrForbidden):
		status = http.StatusForbidden
	case errors.Is(err, contract.ErrTooLarge):
		status = http.StatusRequestEntityTooLarge
	case errors.Is(err, delivery.ErrNoRow):
		status, reason = http.StatusNotFound, "no notification has this key"
	case delivery.IsDataError(err):
		status, reason = http.StatusBadRequest, "the database cannot store a value of the request"
		s.cfg.Log.Warn("request refused by the database", "error", err)
	case !errors.Is(err, errBusy):
		reason = "the database cannot be used now; it may be done or not; repeat the request"
		s.cfg.Log.Error("request failed", "error", err)
	}
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	httpserver.JSON(w, status, map[string]string{"error": reason})
}
