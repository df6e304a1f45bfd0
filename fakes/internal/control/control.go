// Package control is the HTTP side of a fake server, the same for every
// protocol: ledger, verdicts, rules, holds, clock, metrics, the APIs of Mailpit and MailHog, and a page for
// people. It changes nothing by itself but what a request asks for.
//
// It is meant for loopback and test networks: it has no login of its own. A browser is
// kept from being used against it (requests that carry a foreign Origin are
// refused), and emails are shown in a sandbox without scripts.
//
// It imports nothing of this module but the packages of fakes/ below it.
package control

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"mailproof/fakes/internal/mailpit"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

//go:embed web
var web embed.FS

// API is the fake that is controlled.
type API struct {
	// Name of the protocol ("smtp") and facts for people ("address",
	// "mode" …).
	Name   string
	Facts  map[string]string
	Engine *script.Engine
	Holds  *script.Holds
	Ledger *ledger.Ledger
	// Now is the clock of the ledger's times; nil means [socket.Monotonic].
	Now func() int64
	// Stages that a row of this server can have reached; a filter for another one is refused. nil means all.
	Stages []script.Stage
	// Presets are rules that the page offers to begin with.
	Presets []Preset
	// Mail returns the kept beginning of a stored email by its row's ID.
	Mail func(id int64) ([]byte, bool)
	// MailSize returns the size of the whole email, if Mail may return less; nil if it never does.
	MailSize func(id int64) int64
	// Forget empties what the server itself keeps (emails).
	Forget func()
	// Extra are further routes, by their patterns ("GET /deliveries"). [Strict] checks their queries.
	Extra map[string]http.HandlerFunc
	// Open lets new connections in, or refuses them; nil if the server cannot.
	Open func(open bool) error
	// StalledHandshakes, if set, has a cause for each open connection whose client does not begin the TLS that its port needs.
	StalledHandshakes func() []string
	// Origins may use Mailpit's routes and /wait from a browser: "*", or hosts with their ports.
	Origins []string
}

// Preset is a rule with a name for people.
type Preset struct {
	Name string      `json:"name"`
	Rule script.Rule `json:"rule"`
}

const maxBody = 1 << 20

type handler struct {
	API
	inbox *mailpit.API
	since atomic.Pointer[time.Time] // the ledger is complete from then on
}

// began notes that the ledger is empty.
func (h *handler) began() {
	now := time.Now()
	h.since.Store(&now)
}

// Handler serves the control API and the page. Mount it at "/", or below a
// prefix by http.StripPrefix. Each Handler has its own read marks, tags and deleted messages.
func Handler(api API) http.Handler {
	if api.Now == nil {
		api.Now = socket.Monotonic
	}
	h := &handler{API: api}
	h.inbox = mailpit.New(mailpit.Fake{Ledger: api.Ledger, Engine: api.Engine, Now: api.Now, Mail: api.Mail})
	h.Mail = h.inbox.Mail
	h.began()
	mux := http.NewServeMux()
	for pattern, f := range h.routes() {
		if path, ok := strings.CutPrefix(pattern, "GET "); ok {
			f = Strict(f, parameters[path]...)
		}
		mux.HandleFunc(pattern, f)
	}
	for pattern, f := range h.Extra {
		mux.HandleFunc(pattern, f)
	}
	mux.Handle("GET /", h.page())
	return guard(api.Origins, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if mailpit.Owns(r.URL.Path) {
			h.inbox.ServeHTTP(w, r)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxBody)
		mux.ServeHTTP(w, r)
	}))
}

// routes is the API, as docs/fakes/smtp-server.md and web/openapi.json describe it.
func (h *handler) routes() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /ledger":                     h.ledger,
		"GET /log":                        h.log,
		"GET /events":                     h.events,
		"GET /verdict":                    h.verdict,
		"GET /sessions":                   h.sessions,
		"GET /decisions":                  h.decisions,
		"GET /rules":                      h.rules,
		"POST /rules":                     h.addRules,
		"DELETE /rules":                   Strict(h.clearRules, "recipient"),
		"DELETE /rules/{id}":              h.removeRule,
		"GET /holds":                      h.holds,
		"POST /release":                   h.release,
		"POST /reset":                     h.reset,
		"GET /clock":                      h.clock,
		"POST /clock":                     h.moveClock,
		"POST /listener":                  h.listener,
		"GET /mails/{id}":                 h.mail,
		"GET /mails/{id}/raw":             h.rawMail,
		"GET /mails/{id}/html":            h.htmlMail,
		"GET /mails/{id}/attachments/{n}": h.attachment,
		"GET /attempts":                   h.attempts,
		"GET /marks":                      h.marks,
		"GET /quiet":                      h.quiet,
		"GET /wait":                       h.wait,
		"GET /status":                     h.status,
		"GET /healthz":                    h.health,
		"GET /metrics":                    h.metrics,
	}
}

func (h *handler) page() http.Handler {
	sub, err := fs.Sub(web, "web")
	if err != nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fail(w, http.StatusInternalServerError, err) })
	}
	files := http.FileServerFS(sub)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy",
			"default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; frame-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		files.ServeHTTP(w, r)
	})
}

func write(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	_ = enc.Encode(v) // fails only if the client has disconnected
}

// lines begins an answer of JSON lines.
func lines(w http.ResponseWriter) *json.Encoder {
	w.Header().Set("Content-Type", "application/x-ndjson")
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false) // Message-IDs stay readable
	return enc
}

func fail(w http.ResponseWriter, status int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()})
}

// read decodes a request's body into v; an empty body leaves v as it is.
func read(w http.ResponseWriter, r *http.Request, v any) bool {
	data, ok := readAll(w, r)
	if !ok || len(data) == 0 {
		return ok
	}
	dec := json.NewDecoder(strings.NewReader(string(data)))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		fail(w, http.StatusBadRequest, fmt.Errorf("body: %w", err))
		return false
	}
	return true
}

func readAll(w http.ResponseWriter, r *http.Request) ([]byte, bool) {
	data, err := io.ReadAll(r.Body)
	if err == nil {
		return data, true
	}
	status := http.StatusBadRequest
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		status = http.StatusRequestEntityTooLarge
	}
	fail(w, status, fmt.Errorf("reading the body: %w", err))
	return nil, false
}

func number(q url.Values, name string, def int64) (int64, error) {
	s := q.Get(name)
	if s == "" {
		return def, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%s=%q is not a number of at least 0", name, s)
	}
	return n, nil
}

// window is which rows a request asks for.
type window struct {
	filter ledger.Filter
	since  int64
	limit  int64
}

func (h *handler) window(r *http.Request, limit int64) (window, error) {
	q := r.URL.Query()
	var win window
	var err error
	if win.filter, err = ledger.ParseFilter(q, windowNames...); err != nil {
		return win, err
	}
	if s := script.Stage(win.filter.Stage); s != "" && h.Stages != nil && !slices.Contains(h.Stages, s) {
		return win, fmt.Errorf("stage=%q is not a stage of this server: %v", s, h.Stages)
	}
	if f := q.Get("format"); f != "" && f != "json" && f != "jsonl" {
		return win, fmt.Errorf("format=%q is not json or jsonl", f)
	}
	if win.since, err = number(q, "since", 0); err != nil {
		return win, err
	}
	if win.limit, err = number(q, "limit", limit); err != nil {
		return win, err
	}
	tail, err := number(q, "tail", 0)
	if err != nil {
		return win, err
	}
	if _, last := h.Ledger.Changed(); tail > 0 {
		win.since, win.limit = max(win.since, last-tail), tail
	}
	return win, nil
}

// in yields the rows in the window; a limit of 0 means all.
func (h *handler) in(win window) iter.Seq[ledger.Attempt] {
	return func(yield func(ledger.Attempt) bool) {
		var n int64
		for a := range h.Ledger.After(win.since) {
			if !win.filter.Match(a) {
				continue
			}
			if n++; !yield(a) || n == win.limit {
				return
			}
		}
	}
}

// jsonLimit bounds an answer that is built in memory; JSON lines have no bound.
const jsonLimit = 10_000

func (h *handler) ledger(w http.ResponseWriter, r *http.Request) {
	if lines := r.URL.Query().Get("format"); lines == "jsonl" || strings.Contains(r.Header.Get("Accept"), "ndjson") {
		h.ledgerLines(w, r)
		return
	}
	win, err := h.window(r, jsonLimit)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	win.limit = min(max(win.limit, 1), jsonLimit)
	rows := []ledger.Attempt{}
	next := win.since
	for a := range h.in(win) {
		rows, next = append(rows, a), a.Seq
	}
	running := []ledger.Attempt{}
	for _, a := range h.Ledger.Running() {
		if win.filter.Match(a) {
			running = append(running, a)
		}
	}
	write(w, map[string]any{"rows": rows, "next": next, "running": running, "now": h.Now()})
}

// ledgerLines streams finished rows, one JSON object per line. Attempts that still run come last,
// with seq 0, unless since or limit ask for a part.
func (h *handler) ledgerLines(w http.ResponseWriter, r *http.Request) {
	win, err := h.window(r, 0)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	enc := lines(w)
	for a := range h.in(win) {
		_ = enc.Encode(a)
	}
	if win.since > 0 || win.limit > 0 {
		return
	}
	for _, a := range h.Ledger.Running() {
		if win.filter.Match(a) {
			_ = enc.Encode(a)
		}
	}
}

// quiet answers when no attempt has ended for as long as "for" says, and none runs. After "within"
// it answers 408.
func (h *handler) quiet(w http.ResponseWriter, r *http.Request) {
	times := map[string]time.Duration{"for": 5 * time.Second, "within": time.Minute}
	for name := range times {
		text := r.URL.Query().Get(name)
		if text == "" {
			continue
		}
		d, err := time.ParseDuration(text)
		if err != nil || d <= 0 {
			fail(w, http.StatusBadRequest, fmt.Errorf("%s=%q is no duration such as 5s", name, text))
			return
		}
		times[name] = d
	}
	within := time.NewTimer(times["within"])
	defer within.Stop()
	for {
		changed, _ := h.Ledger.Changed()
		select {
		case <-changed:
		case <-time.After(times["for"]):
			if t := h.Ledger.Totals(); t.Open == 0 {
				write(w, t)
				return
			}
		case <-within.C:
			fail(w, http.StatusRequestTimeout, fmt.Errorf("emails were still coming after %s", times["within"]))
			return
		case <-r.Context().Done():
			return
		}
	}
}

// log is the delivery log as a customer would read it. The header Log-Reach says for how many
// seconds back it is complete: what is older may be missing. With running=true the attempts that
// still run come first; one that ends meanwhile may be shown twice, but is never missing.
func (h *handler) log(w http.ResponseWriter, r *http.Request) {
	win, err := h.window(r, 0)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	running := false
	if v := r.URL.Query().Get("running"); v != "" {
		if running, err = strconv.ParseBool(v); err != nil {
			fail(w, http.StatusBadRequest, fmt.Errorf("running=%q is not true or false", v))
			return
		}
	}
	reach := time.Since(*h.since.Load())
	if dropped, until := h.Ledger.Dropped(); dropped > 0 {
		reach = min(reach, time.Duration(h.Now()-until))
	}
	w.Header().Set("Log-Reach", strconv.FormatInt(int64(reach/time.Second), 10))
	enc := lines(w)
	if running {
		for _, a := range h.Ledger.Running() {
			if win.filter.Match(a) {
				_ = enc.Encode(a.Log())
			}
		}
	}
	for a := range h.in(win) {
		_ = enc.Encode(a.Log())
	}
}

func (h *handler) decisions(w http.ResponseWriter, r *http.Request) {
	since, err := number(r.URL.Query(), "since", 0)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	write(w, map[string]any{"seed": h.Engine.Seed(), "decisions": append([]script.Decision{}, h.Engine.Decisions(since)...)})
}

func (h *handler) sessions(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]any{"sessions": h.Ledger.Sessions()})
}

func (h *handler) rules(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]any{"seed": h.Engine.Seed(), "rules": h.Engine.Rules()})
}

func (h *handler) addRules(w http.ResponseWriter, r *http.Request) {
	data, ok := readAll(w, r)
	if !ok {
		return
	}
	rules, err := script.ParseRules(data)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	ids, err := h.Engine.AddAll(rules)
	if err != nil {
		fail(w, http.StatusUnprocessableEntity, err)
		return
	}
	added := map[string][]string{"ids": ids}
	for _, rule := range h.Engine.Rules() {
		if rule.Warning != "" && slices.Contains(ids, rule.ID) {
			added["warnings"] = append(added["warnings"], "rule "+rule.ID+" "+rule.Warning)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	write(w, added)
}

// clearRules removes all rules, or only those of one recipient, so that a test leaves the others' alone.
func (h *handler) clearRules(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	switch recipient := plusForSpace(q.Get("recipient")); {
	case !q.Has("recipient"):
		h.Engine.Clear()
	case recipient == "":
		fail(w, http.StatusBadRequest, errors.New("recipient is empty; leave it out to remove all rules"))
		return
	default:
		for _, rule := range h.Engine.Rules() {
			if strings.EqualFold(rule.Match.Recipient, recipient) {
				h.Engine.Remove(rule.ID)
			}
		}
	}
	w.WriteHeader(http.StatusNoContent)
}

func (h *handler) removeRule(w http.ResponseWriter, r *http.Request) {
	if id := r.PathValue("id"); !h.Engine.Remove(id) {
		fail(w, http.StatusNotFound, fmt.Errorf("there is no rule %q", id))
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (h *handler) holds(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]any{"holds": h.Holds.List()})
}

func (h *handler) release(w http.ResponseWriter, r *http.Request) {
	var ask struct {
		ID  int64 `json:"id"`
		All bool  `json:"all"`
	}
	if !read(w, r, &ask) {
		return
	}
	switch {
	case ask.All == (ask.ID != 0):
		fail(w, http.StatusBadRequest, errors.New(`body: want {"id": n} or {"all": true}`))
	case ask.All:
		write(w, map[string]int{"released": h.Holds.ReleaseAll()})
	case !h.Holds.Release(ask.ID):
		fail(w, http.StatusNotFound, fmt.Errorf("nothing is held as %d", ask.ID))
	default:
		write(w, map[string]int{"released": 1})
	}
}

// reset forgets the ledger, the emails and what was counted; held sessions go
// on. Rules stay unless asked for.
func (h *handler) reset(w http.ResponseWriter, r *http.Request) {
	var ask struct {
		Rules bool `json:"rules"`
	}
	if !read(w, r, &ask) {
		return
	}
	if ask.Rules {
		h.Engine.Clear()
	}
	h.Holds.ReleaseAll()
	h.Ledger.Reset()
	h.inbox.Forget()
	h.began()
	h.Engine.Forget()
	if h.Forget != nil {
		h.Forget()
	}
	w.WriteHeader(http.StatusNoContent)
}

func (h *handler) clock(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]any{"since_start": h.Engine.Now().String(), "monotonic_ns": h.Now()})
}

func (h *handler) moveClock(w http.ResponseWriter, r *http.Request) {
	var ask struct {
		Advance script.Duration `json:"advance"`
	}
	if !read(w, r, &ask) {
		return
	}
	if ask.Advance == 0 {
		fail(w, http.StatusBadRequest, errors.New(`body: want {"advance": "24h"}`))
		return
	}
	h.Engine.Advance(ask.Advance.D())
	h.clock(w, r)
}

func (h *handler) listener(w http.ResponseWriter, r *http.Request) {
	var ask struct {
		Open *bool `json:"open"`
	}
	if !read(w, r, &ask) {
		return
	}
	switch {
	case h.Open == nil:
		fail(w, http.StatusNotImplemented, errors.New("this server cannot refuse connections"))
		return
	case ask.Open == nil:
		fail(w, http.StatusBadRequest, errors.New(`body: want {"open": true} or {"open": false}`))
		return
	}
	if err := h.Open(*ask.Open); err != nil {
		fail(w, http.StatusConflict, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (h *handler) status(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]any{
		"name": h.Name, "facts": h.Facts, "seed": h.Engine.Seed(), "totals": h.Ledger.Totals(),
		"presets": h.Presets, "now": h.Now(), "wall": time.Now(), "holds": len(h.Holds.List()), "rules": len(h.Engine.Rules()),
		"tls_failure": h.latestTLSFailure(), "began": h.since.Load(),
	})
}

func (h *handler) health(w http.ResponseWriter, _ *http.Request) {
	write(w, map[string]string{"status": "ok"})
}

// keepAlive is how often an idle event stream shows that it lives.
const keepAlive = 15 * time.Second

// events streams finished rows as they come (event "row", id = Seq) and the
// list of holds as it changes (event "holds"). Last-Event-ID or ?since= say
// where to begin; else it begins now.
func (h *handler) events(w http.ResponseWriter, r *http.Request) {
	since, err := h.eventStart(r)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	s := &stream{h: h, w: w, out: http.NewResponseController(w), seq: since}
	s.run(r.Context())
}

func (h *handler) eventStart(r *http.Request) (int64, error) {
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		n, err := strconv.ParseInt(id, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("Last-Event-ID %q is not a number", id)
		}
		return n, nil
	}
	_, last := h.Ledger.Changed()
	return number(r.URL.Query(), "since", last)
}

type stream struct {
	h   *handler
	w   io.Writer
	out *http.ResponseController
	seq int64
	err error
}

func (s *stream) run(ctx context.Context) {
	tick := time.NewTicker(keepAlive)
	defer tick.Stop()
	for s.err == nil {
		rows, last := s.h.Ledger.Changed()
		holds := s.h.Holds.Changed()
		if last < s.seq {
			s.seq = 0 // the ledger was reset
			s.event("reset", 0, struct{}{})
		}
		s.rows(ctx)
		s.event("holds", -1, s.h.Holds.List())
		if s.err = errors.Join(s.err, s.out.Flush()); s.err != nil {
			return
		}
		select {
		case <-rows:
		case <-holds:
		case <-tick.C:
			_, s.err = io.WriteString(s.w, ": alive\n\n")
		case <-ctx.Done():
			return
		}
	}
}

func (s *stream) rows(ctx context.Context) {
	for a := range s.h.Ledger.After(s.seq) {
		s.event("row", a.Seq, a)
		if s.seq = a.Seq; s.err != nil || ctx.Err() != nil {
			return
		}
	}
}

func (s *stream) event(name string, id int64, v any) {
	data, err := json.Marshal(v)
	if err == nil && id >= 0 {
		_, err = fmt.Fprintf(s.w, "id: %d\n", id)
	}
	if err == nil {
		_, err = fmt.Fprintf(s.w, "event: %s\ndata: %s\n\n", name, data)
	}
	s.err = errors.Join(s.err, err)
}
