// Package support serves the web page on which support staff find out whether a customer got a
// message, and operators decide about what needs a person.
//
// It guarantees that:
//
//   - No content of a message is shown. Templates get no row, and what others wrote passes redact.go.
//   - An action applies only to the state that its page showed, so a repeated or stale form changes nothing.
//   - It reads through two database connections of its own, and every list is paged.
//
// It must hold no rule about messages: [dlq.Operator] and [parked.Operator] act, and
// [httpserver.Server.Browser] decides who may call.
package support

import (
	"bytes"
	"context"
	"embed"
	"html/template"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/dispatch/failover"
	"mailproof/system/ops/readiness"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/httpserver"
	"mailproof/system/watch/outage"
)

const (
	// path is where the page is served. Its links are relative, so a proxy may add a prefix.
	path = "/support/"
	// Connections is the size of [Config.Pool].
	Connections = 2
)

// Config of a page.
type Config struct {
	Program   string // notifyd or monolithd
	ReadToken string // empty: there is none
	// Pool is the page's own, so that no search makes a message wait for a connection.
	Pool     *pgxpool.Pool
	Delivery delivery.Config
	// Operator acts on messages. The page replaces its database by Pool, and limits its reads by its Timeout.
	Operator dlq.Operator
	Parked   *parked.Operator // nil: the program parks no events
	Lanes    []contract.MailType
	// Pause returns why this process holds a lane back, or "".
	Pause     func(contract.MailType) string
	Router    *failover.Router // nil: there is no backup
	Outages   *outage.Watch
	Readiness *readiness.Watch
	Retention time.Duration
	Log       *slog.Logger
}

type page struct {
	Config
	store  *delivery.Store
	tracer trace.Tracer
	db     delivery.DB // of the statements in sql.go
}

//go:embed page.html style.css
var files embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"clock": trace.Clock, "relative": relative, "span": trace.Span, "join": strings.Join, "linkToEvent": linkToEvent,
}).ParseFS(files, "page.html"))

// Handler serves everything below /support/.
func Handler(server *httpserver.Server, cfg Config) http.Handler {
	p := &page{Config: cfg, store: delivery.New(cfg.Pool, cfg.Delivery), db: cfg.Pool}
	p.Operator.Store, p.Operator.DB = p.store, cfg.Pool
	p.Operator.Rows = p.store.Rows()
	p.Operator.Discards = dlq.Audit{DB: cfg.Pool}
	p.tracer = trace.Tracer{
		Store: p.store, Audit: dlq.Audit{DB: cfg.Pool}, Reports: resendhook.Reports{DB: cfg.Pool}, Monolith: cfg.Parked == nil, Pause: cfg.Pause,
	}
	return server.Browser(cfg.ReadToken, p.serve)
}

// screen is what a template gets.
type screen struct {
	Template, Title string
	Program         string
	User            string
	ReadOnly        bool
	Query           string
	Notice          notice
	Body            any

	status   int
	redirect string
}

// notice stands above a screen.
type notice struct{ Tone, Text string }

func problem(status int, title, text string) screen {
	return screen{Template: "problem", Title: title, Body: text, status: status}
}

func (p *page) serve(w http.ResponseWriter, r *http.Request, readOnly bool) {
	head := w.Header()
	head.Set("Content-Security-Policy", "default-src 'none'; style-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	head.Set("X-Content-Type-Options", "nosniff")
	head.Set("Cache-Control", "no-store")
	// With no-referrer, a form's Origin would be "null", which is all that marks it as ours over plain HTTP.
	head.Set("Referrer-Policy", "same-origin")
	if r.URL.Path == path+"style.css" {
		http.ServeFileFS(w, r, files, "style.css")
		return
	}
	s, err := p.route(r)
	if err != nil {
		p.Log.Warn("support page failed", "path", r.URL.Path, "error", err)
		s = problem(http.StatusServiceUnavailable, "The database did not respond", "This says nothing about any message. Reload the page in a moment.")
	}
	if s.redirect != "" {
		head.Set("Location", s.redirect) // http.Redirect would make it absolute
		w.WriteHeader(http.StatusSeeOther)
		return
	}
	s.Program, s.ReadOnly = p.Program, readOnly
	s.User, _, _ = r.BasicAuth()
	var html bytes.Buffer
	if err := templates.ExecuteTemplate(&html, s.Template, s); err != nil {
		panic(err) // a defect of the templates; the server reports it
	}
	head.Set("Content-Type", "text/html; charset=utf-8")
	if s.status != 0 {
		w.WriteHeader(s.status)
	}
	_, _ = html.WriteTo(w) // the client has gone
}

func (p *page) route(r *http.Request) (screen, error) {
	if err := r.ParseForm(); err != nil || !storable(r.Form) {
		return problem(http.StatusBadRequest, "This cannot be read", "A field is too long, or is not text. Nothing was done."), nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), p.Operator.Timeout)
	defer cancel()
	method := strings.Replace(r.Method, http.MethodHead, http.MethodGet, 1)
	form, route := r.Form, method+" "+strings.TrimPrefix(r.URL.Path, path)
	for _, kind := range messageLists {
		if route == "GET "+kind.Link {
			return p.undecided(ctx, kind, form.Get("after"))
		}
	}
	switch route {
	case "GET ":
		if q := trace.ParseQuery(form.Get("q")); q.Text != "" {
			return p.search(ctx, q, form.Get("after"))
		}
		return p.overview(ctx)
	case "GET message":
		return p.message(ctx, form.Get("key"), form.Get("done"))
	case "GET parked":
		return p.parkedEvents(ctx, form.Get("after"), eventNotices[form.Get("done")])
	case "POST message":
		return p.act(r, p.actOnMessage)
	case "POST parked":
		return p.act(r, p.actOnEvent)
	}
	return problem(http.StatusNotFound, "There is no such page", "Search for the customer above."), nil
}
