package bounce

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"mailproof/system/outcome/feedback"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/logging"
)

const (
	// emailPath takes raw emails. Even with a password anybody can write to it, through the bounce address.
	emailPath = "/webhooks/email"

	// maxBody holds SendGrid's largest batch, 768 KB. Of an email, only so much is read: the report
	// and the original's headers stand before the original's attachments.
	maxBody = 1 << 20
	// maxEmail is the size up to which the rest of an email is discarded.
	maxEmail = 32 << 20
	// maxLargeBodies are in memory at once, each of more than [httpserver.MaxBody].
	maxLargeBodies = 16
	// outcomeTimeout is how long a request waits for workers that have not recorded their attempts yet.
	outcomeTimeout = 2 * time.Second

	// Unreadable is a result beside [resendhook.Results].
	Unreadable = "unreadable"
)

var (
	errUnauthorized = errors.New("the password or signature is missing or wrong")
	errClosed       = errors.New("the settings do not open this route")
	errTooLarge     = errors.New("the body is too large: the limit is 1 MiB, and 32 MiB for an email")
	errBusy         = errors.New("too many large requests at once")
)

// source is one route.
type source struct {
	name      string
	closed    bool
	passwords []string // for basic authentication; empty: none
	// challenged means that each request first comes without its password.
	challenged bool
	// bodyIsAuthentic means that only the provider can have written the body, so a report needs no reference.
	bodyIsAuthentic bool
	// read returns errUnauthorized for a wrong signature. Its other errors are logged, so they must not quote the body.
	read func(header http.Header, body []byte) ([]report, error)
}

// Routes adds the routes for emails and providers, and logs what is doubtful about their settings.
// A closed route counts its requests as refused, so that a lost setting raises an alert.
func (s *Service) Routes(mux *http.ServeMux, server *httpserver.Server) {
	large, set := make(chan struct{}, maxLargeBodies), s.Settings
	route := func(src source) http.Handler { return handler{s, src, server, large} }
	mux.Handle("POST /webhooks/email", route(source{
		name: "email", closed: !set.acceptsEmails(), passwords: secrets(set.EmailWebhookPassword), read: readEmail,
	}))
	mux.Handle("POST /webhooks/ses", route(source{
		name: "ses", closed: set.SESWebhookPassword == "", passwords: secrets(set.SESWebhookPassword),
		challenged: true, bodyIsAuthentic: true, read: ses{s.Log}.read,
	}))
	mux.Handle("POST /webhooks/sendgrid", route(source{
		name: "sendgrid", closed: set.SendGridWebhookKey == "", bodyIsAuthentic: true, read: sendGrid{sendGridKeys(set.SendGridWebhookKey)}.read,
	}))
	mux.Handle("POST /webhooks/postmark", route(source{
		name: "postmark", closed: set.PostmarkWebhookPassword == "", passwords: secrets(set.PostmarkWebhookPassword),
		bodyIsAuthentic: true, read: readPostmark,
	}))
	mux.Handle("POST /webhooks/mailgun", route(source{
		name: "mailgun", closed: set.MailgunWebhookKey == "", read: mailgun{secrets(set.MailgunWebhookKey)}.read,
	}))
	for _, warning := range set.warnings() {
		s.Log.Warn(warning)
	}
}

type handler struct {
	service *Service
	source  source
	server  *httpserver.Server
	large   chan struct{} // one element for each large body
}

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.source.closed {
		h.refuse(w, http.StatusNotFound, errClosed)
		return
	}
	matches := func(password string) bool { return hasPassword(r, password) }
	if len(h.source.passwords) > 0 && !slices.ContainsFunc(h.source.passwords, matches) {
		w.Header().Set("WWW-Authenticate", `Basic realm="webhooks"`) // SNS sends its password only after this
		if h.source.challenged && r.Header.Get("Authorization") == "" {
			http.Error(w, errUnauthorized.Error(), http.StatusUnauthorized)
		} else {
			h.refuse(w, http.StatusUnauthorized, errUnauthorized)
		}
		return
	}
	body, release, err := h.readBody(r)
	defer release()
	switch {
	case errors.Is(err, errTooLarge):
		h.refuse(w, http.StatusRequestEntityTooLarge, err)
	case err != nil: // worth a repeat
		h.refuse(w, http.StatusServiceUnavailable, err)
	default:
		// Public limits how many requests use the database. It would cut the body at 64 KB, so it gets none.
		r = r.WithContext(r.Context())
		r.Body = http.NoBody
		h.server.Public(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.process(w, r, body) })).ServeHTTP(w, r)
	}
}

func hasPassword(r *http.Request, password string) bool {
	_, given, _ := r.BasicAuth()
	got, want := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(password)) // of equal length
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// readBody returns at most maxBody bytes. The caller calls release when it no longer needs them, also after an error.
func (h handler) readBody(r *http.Request) (body []byte, release func(), err error) {
	release = func() {}
	limit := int64(maxBody)
	if r.URL.Path == emailPath {
		limit = maxEmail
	}
	if r.ContentLength > limit {
		return nil, release, errTooLarge
	}
	var buffer bytes.Buffer
	if _, err = io.CopyN(&buffer, r.Body, httpserver.MaxBody); err == nil {
		select {
		case h.large <- struct{}{}:
			release = func() { <-h.large }
		default:
			return nil, release, errBusy
		}
		_, err = io.CopyN(&buffer, r.Body, maxBody-httpserver.MaxBody)
	}
	if err == nil {
		if _, err = io.CopyN(io.Discard, r.Body, limit-maxBody+1); err == nil {
			err = errTooLarge
		}
	}
	if err == io.EOF {
		err = nil
	}
	return buffer.Bytes(), release, err
}

func (h handler) process(w http.ResponseWriter, r *http.Request, body []byte) {
	reports, err := h.source.read(r.Header, body)
	if errors.Is(err, errUnauthorized) {
		h.refuse(w, http.StatusUnauthorized, err)
		return
	}
	if err != nil { // a repeat would not change it
		h.count(slog.LevelWarn, Unreadable, "bounce report not readable", "error", err, "bytes", len(body))
	}
	isDelivery := func(r report) bool { return r.kind == feedback.Delivered || r.kind == feedback.Accepted }
	if deliveries := slices.DeleteFunc(slices.Clone(reports), func(r report) bool { return !isDelivery(r) }); len(deliveries) > 0 {
		if err := h.recordDeliveries(r.Context(), deliveries); err != nil {
			// The 503 asks for a repeat, but Mailgun repeats no delivery event: its UNKNOWN email then stays UNKNOWN.
			h.count(slog.LevelWarn, resendhook.Failing, "delivery not recorded, and lost unless the provider repeats it", "error", err)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
	}
	status, waitUntil := http.StatusOK, time.Now().Add(outcomeTimeout)
	for _, report := range slices.DeleteFunc(reports, isDelivery) {
		if report.kind == (feedback.Kind{}) {
			h.count(slog.LevelDebug, resendhook.Ignored, "event ignored: not an acceptance, a delivery, a bounce or a complaint")
			continue
		}
		key, res, err := h.service.record(r.Context(), h.source, report, waitUntil)
		attrs := []any{logging.DedupeKey, key, "type", report.kind.Label}
		switch res {
		case resendhook.Failing:
			h.count(slog.LevelWarn, res, "bounce report not recorded, its sender must repeat it", append(attrs, "error", err)...)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		case resendhook.NotYet:
			h.count(slog.LevelInfo, res, "bounce report comes before the attempt has ended", attrs...)
			status = http.StatusServiceUnavailable
		case resendhook.Ignored:
			h.count(slog.LevelInfo, res, "bounce report ignored: it quotes no reference of this service", attrs[2:]...)
		case resendhook.Against:
			h.count(slog.LevelWarn, res, "bounce report is about an email that ended unsent", attrs...)
		default:
			h.count(slog.LevelInfo, res, "bounce report recorded", attrs...)
		}
	}
	w.WriteHeader(status)
}

func (h handler) refuse(w http.ResponseWriter, status int, err error) {
	h.count(slog.LevelWarn, resendhook.Refused, "webhook refused", "error", err)
	http.Error(w, err.Error(), status)
}

func (h handler) count(level slog.Level, res resendhook.Result, text string, attrs ...any) {
	h.service.Count.Webhook(string(res))
	h.service.Log.Log(context.Background(), level, text, append(attrs, "source", h.source.name, "result", string(res))...)
}
