package request

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/httpserver"
	"mailproof/system/internal/holds"
	"mailproof/system/internal/purge"
	"mailproof/system/internal/sendtoken"
	"mailproof/system/notify/logging"
)

// Routes adds the routes to mux. server decides who may call them.
func (s *Service) Routes(mux *http.ServeMux, server *httpserver.Server) {
	mux.Handle("POST /notifications", sendtoken.Accept(server.Stream(http.HandlerFunc(s.servePost))))
	mux.Handle("GET /notifications/{key}", sendtoken.Accept(server.Private(http.HandlerFunc(s.serveGet))))
	mux.Handle("POST /notifications/{key}/cancel", sendtoken.Accept(server.Private(http.HandlerFunc(s.serveCancel))))
}

// atOnce limits three things, each by itself: usual requests in the database, urgent ones and
// cancellations there, and large bodies that have arrived. So a flood of requests leaves connections to the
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
func (s *Service) inPlace(r *http.Request, p places, key string, do func(context.Context) (delivery.Requested, error)) (state, error) {
	if err := sendtoken.CheckKey(r, key); err != nil {
		return state{}, err
	}
	leave, err := p.take(r.Context())
	if err != nil {
		return state{}, err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), s.cfg.Timeout)
	defer cancel()
	got, err := do(ctx)
	if err != nil {
		return state{}, err
	}
	out := stateOf(key, got)
	out.Reason = s.whyCancelled(ctx, got.Row)
	if c := sendtoken.Of(r); c.Name != "" && r.Method == http.MethodPost {
		s.cfg.Log.Info("send token used", "caller", c.Name, "route", r.Pattern, logging.DedupeKey, out.DedupeKey)
	}
	// The row shows neither a cancellation that is held, nor one that came after its expiry.
	if !out.CancelRequested && !got.New && out.Status != delivery.Sent && s.cfg.Holds != nil {
		if out.CancelRequested, err = holds.Received(ctx, s.cfg.Holds, got.Row); err != nil {
			return state{}, err
		}
	}
	out.Reports, err = s.reportsOf(ctx, got.Row)
	return out, err
}

// report is what the provider said about a message after it had accepted it.
type report struct {
	Event      string    `json:"event"`
	ProviderID string    `json:"provider_id"`
	Reason     string    `json:"reason,omitempty"`
	ReportedAt time.Time `json:"reported_at"`
}

func (s *Service) reportsOf(ctx context.Context, r delivery.Row) (out []report, err error) {
	if r.Token == 0 || s.cfg.Reports.DB == nil { // token 0: no attempt was made
		return nil, nil
	}
	stored, err := s.cfg.Reports.Of(ctx, r.ID)
	for _, one := range stored {
		out = append(out, report{one.Event, one.ProviderID, logging.Mask(one.Reason), one.ReportedAt.UTC()})
	}
	return out, err
}

// whyCancelled names the cancellation of the booking, which the caller may not know of. Without
// an answer of the database it is empty: the request itself is done.
func (s *Service) whyCancelled(ctx context.Context, r delivery.Row) string {
	if r.Status != delivery.Cancelled || r.BookingID == "" {
		return ""
	}
	c, err := s.cfg.Store.CancelOf(ctx, r.BookingID)
	if err != nil || c == nil || c.Generation < r.Generation {
		return ""
	}
	return fmt.Sprintf("it belongs to generation %d of booking %s, which was cancelled. If the booking was reopened, "+
		"ask with a new key and its present generation, which is at least %d", r.Generation, r.BookingID, c.Generation+1)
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
			s.cfg.Metrics.Request(invalid)
		}
		s.fail(w, err)
		return
	}
	line := s.usual
	if asked.Urgent {
		line = s.urgent
	}
	got, err := s.inPlace(r, line, asked.Key, func(ctx context.Context) (delivery.Requested, error) { return s.ask(ctx, asked) })
	switch {
	case err != nil:
		s.fail(w, err)
	case got.isNew:
		w.Header().Set("Location", "/notifications/"+asked.Key)
		httpserver.JSON(w, http.StatusCreated, got)
	default:
		httpserver.JSON(w, http.StatusOK, got)
	}
}

// byKey runs do for the key in the path. If that fails, it answers the request.
func (s *Service) byKey(w http.ResponseWriter, r *http.Request, p places, do func(context.Context, string) (delivery.Requested, error)) (state, bool) {
	key := r.PathValue("key")
	if err := contract.CheckRequestKey(key); err != nil {
		s.fail(w, &Refusal{Reason: err.Error()})
		return state{}, false
	}
	got, err := s.inPlace(r, p, key, func(ctx context.Context) (delivery.Requested, error) { return do(ctx, key) })
	if err != nil {
		s.fail(w, err)
		return state{}, false
	}
	return got, true
}

func (s *Service) serveGet(w http.ResponseWriter, r *http.Request) {
	if got, ok := s.byKey(w, r, s.usual, s.cfg.Store.Requested); ok {
		httpserver.JSON(w, http.StatusOK, got)
	}
}

func (s *Service) serveCancel(w http.ResponseWriter, r *http.Request) {
	got, ok := s.byKey(w, r, s.urgent, s.cancel)
	if !ok {
		return
	}
	switch got.Status {
	case delivery.Cancelled, delivery.Expired:
		httpserver.JSON(w, http.StatusOK, got)
	case delivery.Sent:
		got.Error = "too late: it was sent"
		httpserver.JSON(w, http.StatusConflict, got)
	default:
		httpserver.JSON(w, http.StatusAccepted, got)
	}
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

// state is a request as its caller sees it. It has neither the recipient nor the data.
type state struct {
	Error           string           `json:"error,omitempty"`
	Key             string           `json:"key"`
	DedupeKey       string           `json:"dedupe_key"`
	Status          delivery.Status  `json:"status"`
	Reason          string           `json:"reason,omitempty"`
	Channel         contract.Channel `json:"channel,omitempty"`
	Lane            string           `json:"lane,omitempty"`
	Template        string           `json:"template,omitempty"`
	BookingID       string           `json:"booking_id,omitempty"`
	Attempts        *int             `json:"attempts,omitempty"`
	CancelRequested bool             `json:"cancel_requested,omitempty"`
	ProviderID      *string          `json:"provider_id,omitempty"`
	LastError       *string          `json:"last_error,omitempty"`
	Reports         []report         `json:"provider_reports,omitempty"`
	CreatedAt       time.Time        `json:"created_at"`
	ChangedAt       time.Time        `json:"changed_at"`
	SendAfter       time.Time        `json:"send_after,omitzero"`
	ExpiresAt       time.Time        `json:"expires_at,omitzero"`
	SentAt          time.Time        `json:"sent_at,omitzero"`
	Deleted         bool             `json:"deleted,omitempty"`

	isNew bool
}

func stateOf(key string, got delivery.Requested) state {
	r := got.Row
	out := state{
		Key: key, DedupeKey: r.DedupeKey, Status: r.Status, BookingID: r.BookingID, CancelRequested: r.CancelAsked,
		ProviderID: r.ProviderMsgID, LastError: r.LastError, CreatedAt: r.CreatedAt.UTC(), ChangedAt: r.ChangedAt.UTC(),
		ExpiresAt: inUTC(r.ExpiresAt), SentAt: inUTC(r.SentAt), Deleted: got.Deleted || purge.Done(r), isNew: got.New,
	}
	if !got.Deleted {
		out.Attempts = &r.Attempts
	}
	if r.EventID != nil { // no tombstone
		var p contract.RequestPayload
		_ = json.Unmarshal(r.Payload, &p) // an erased payload has no template
		out.Channel, out.Lane, out.Template = r.Channel, r.Type.Lane(), p.Template
	}
	if after := inUTC(r.SendAfter); after.After(r.CreatedAt) { // the others are the time of the request
		out.SendAfter = after
	}
	return out
}

func inUTC(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.UTC()
}
