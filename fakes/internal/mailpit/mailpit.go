// Package mailpit serves a mailbox through the HTTP APIs of Mailpit and MailHog, so that their clients
// work unchanged. It answers as they do: unknown parameters are ignored, and errors are plain text.
//
// Only a PUT of the chaos settings changes rules, and only a send changes the ledger.
// "make mailpit" compares it with the real Mailpit.
package mailpit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/internal/mailbox"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// version is the release of Mailpit whose API this is. Clients compare it with the oldest that they support.
const version = "v1.30.1"

// maxRequest is Mailpit's limit for a message.
const maxRequest = 50 << 20

// Fake is what the API shows.
type Fake struct {
	Ledger *ledger.Ledger
	Engine *script.Engine
	// Now is the clock of the ledger's times.
	Now func() int64
	// Mail returns the stored email of a row.
	Mail func(row int64) ([]byte, bool)
}

// API is an [http.Handler] for the paths that [Owns] accepts.
type API struct {
	Box *mailbox.Box

	fake    Fake
	mux     *http.ServeMux
	started time.Time
	sent    sentMails
	chaos   chaos
	events  events
}

// New does no work until the first request.
func New(f Fake) *API {
	a := &API{fake: f, mux: http.NewServeMux(), started: time.Now()}
	a.Box = mailbox.New(f.Ledger, a.Mail)
	for pattern, f := range a.routes() {
		a.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := f(w, r); err != nil {
				fail(w, err)
			}
		})
	}
	return a
}

type route func(http.ResponseWriter, *http.Request) error

func (a *API) routes() map[string]route {
	return map[string]route{
		"GET /api/v1/messages":                 a.list,
		"PUT /api/v1/messages":                 a.setRead,
		"DELETE /api/v1/messages":              a.deleteMessages,
		"GET /api/v1/search":                   a.search,
		"DELETE /api/v1/search":                a.deleteSearch,
		"GET /api/v1/message/{id}":             a.message,
		"GET /api/v1/message/{id}/headers":     a.headers,
		"GET /api/v1/message/{id}/raw":         a.raw,
		"GET /api/v1/message/{id}/part/{part}": a.part,
		"GET /view/{file}":                     a.view,
		"GET /api/v1/tags":                     a.tags,
		"PUT /api/v1/tags":                     a.setTags,
		"PUT /api/v1/tags/{tag}":               a.renameTag,
		"DELETE /api/v1/tags/{tag}":            a.deleteTag,
		"POST /api/v1/send":                    a.send,
		"GET /api/v1/chaos":                    a.getChaos,
		"PUT /api/v1/chaos":                    a.setChaos,
		"GET /api/events":                      a.websocket,
		"GET /api/v1/info":                     a.info,
		"GET /api/v1/webui":                    webUI,
		"GET /search":                          searchPage,
		"GET /livez":                           healthy,
		"GET /readyz":                          healthy,

		"POST /api/v1/message/{id}/release":          leftOut("Mailpit's release"),
		"GET /api/v1/message/{id}/part/{part}/thumb": leftOut("Mailpit's thumbnails"),
		"GET /api/v1/message/{id}/html-check":        leftOut("Mailpit's HTML check"),
		"GET /api/v1/message/{id}/link-check":        leftOut("Mailpit's link check"),
		"GET /api/v1/message/{id}/sa-check":          leftOut("Mailpit's spam check"),
		"GET /api/v1/swagger.json":                   leftOut("Mailpit's description of its API"),

		"GET /api/v2/messages":               a.hogList,
		"GET /api/v2/search":                 a.hogSearch,
		"GET /api/v1/messages/{id}":          a.hogMessage,
		"DELETE /api/v1/messages/{id}":       a.hogDelete,
		"GET /api/v1/messages/{id}/download": a.hogDownload,

		"POST /api/v1/messages/{id}/release":               leftOut("MailHog's release"),
		"GET /api/v1/messages/{id}/mime/part/{n}/download": leftOut("MailHog's download of a part"),
		"GET /api/v1/events":                               leftOut("MailHog's event stream"),
		"GET /api/v2/websocket":                            leftOut("MailHog's websocket"),
		"GET /api/v2/outgoing-smtp":                        leftOut("MailHog's release"),
		"/api/v2/jim":                                      leftOut("MailHog's Jim"),
	}
}

// Owns reports whether a path is one of Mailpit's or MailHog's.
func Owns(path string) bool {
	first, _, _ := strings.Cut(strings.TrimLeft(path, "/"), "/")
	return slices.Contains([]string{"api", "view", "search", "livez", "readyz"}, first)
}

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, "//") { // a client has joined its base URL and a path
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = "/"+strings.TrimLeft(r.URL.Path, "/"), ""
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxRequest)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "no-referrer")
	a.mux.ServeHTTP(w, r)
}

// statusError is an error with another status than 400.
type statusError struct {
	status int
	text   string
}

func (e statusError) Error() string { return e.text }

var errNotFound = statusError{http.StatusNotFound, "Message not found"}

func statusOf(err error) int {
	if e, ok := errors.AsType[statusError](err); ok {
		return e.status
	}
	return http.StatusBadRequest
}

func fail(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(statusOf(err))
	_, _ = io.WriteString(w, err.Error())
}

// write fails only if the client has disconnected, which is no error of the request.
func write(w http.ResponseWriter, contentType string, body []byte) error {
	w.Header().Set("Content-Type", contentType)
	_, _ = w.Write(body)
	return nil
}

func writeJSON(w http.ResponseWriter, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return statusError{http.StatusInternalServerError, err.Error()}
	}
	return write(w, "application/json", append(body, '\n'))
}

func writeOK(w http.ResponseWriter) error { return write(w, "text/plain", []byte("ok")) }

func readJSON(r *http.Request, v any) error {
	err := json.NewDecoder(r.Body).Decode(v)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return statusError{http.StatusRequestEntityTooLarge, fmt.Sprintf("the request is larger than %d MiB", maxRequest>>20)}
	}
	if err != nil {
		return fmt.Errorf("reading the JSON body: %w", err)
	}
	return nil
}

func leftOut(feature string) route {
	return func(http.ResponseWriter, *http.Request) error {
		return statusError{http.StatusNotImplemented, "mailproof does not implement " + feature}
	}
}

// searchPage is where clients send a person to see a search.
func searchPage(w http.ResponseWriter, r *http.Request) error {
	return toPage(w, "./", url.Values{"q": {r.URL.Query().Get("q")}})
}

// toPage redirects to the fake's own page. The address is relative, because the handler may be below a prefix.
func toPage(w http.ResponseWriter, page string, state url.Values) error {
	w.Header().Set("Location", page+"#"+state.Encode())
	w.WriteHeader(http.StatusFound)
	return nil
}

func healthy(http.ResponseWriter, *http.Request) error { return nil }

func webUI(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, map[string]any{
		"Label": "mailproof", "ChaosEnabled": true, "SpamAssassin": false, "DuplicatesIgnored": false, "HideDeleteAllButton": false,
		"MessageRelay": map[string]any{
			"Enabled": false, "SMTPServer": "", "ReturnPath": "", "AllowedRecipients": "", "BlockedRecipients": "",
			"OverrideFrom": "", "PreserveMessageIDs": false, "RecipientAllowlist": "",
		},
	})
}

func (a *API) info(w http.ResponseWriter, _ *http.Request) error {
	all := a.Box.All()
	_, tags := mailbox.CountTags(all)
	var size, acceptedSize int64
	for _, m := range all {
		size += m.Size
	}
	for _, m := range a.fake.Ledger.Messages(0) {
		acceptedSize += m.Size
	}
	_, _, accepted := a.fake.Ledger.MessagesChanged()
	totals := a.fake.Ledger.Totals()
	memory := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(memory)
	return writeJSON(w, map[string]any{
		"Version": version, "LatestVersion": version, "Database": "mailproof", "DatabaseSize": size,
		"Messages": len(all), "Unread": countUnread(all), "Tags": tags,
		"RuntimeStats": map[string]any{
			"Uptime": int(time.Since(a.started).Seconds()), "Memory": memory[0].Value.Uint64(), "MessagesDeleted": a.Box.Deleted(),
			"SMTPAccepted": accepted, "SMTPAcceptedSize": acceptedSize, "SMTPRejected": totals.Refused, "SMTPIgnored": totals.Deduplicated,
		},
	})
}
