package resendapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
	"uuid"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/ledger"
)

func (s *Server) route(request *httpcore.Call) {
	if s.others != nil && s.others.Serve(request) {
		return
	}
	r := request.R
	c := &call{Call: request, s: s, key: ledger.Clip(r.Header.Get("Idempotency-Key"))}
	request.Provider, request.Transport = c, "resend"
	path := strings.TrimSuffix(r.URL.Path, "/")
	if r.Method == http.MethodPost && (path == "/emails" || path == "/emails/batch") {
		c.batch = path == "/emails/batch"
		c.send()
		return
	}
	c.key = ""
	c.serveOther(path)
}

// endpoints answer the requests that send nothing; nil ones are here so that
// another method on their path gets 405.
var endpoints = map[string]func(c *call, id string) (any, *APIError){
	"POST /emails":             nil,
	"POST /emails/batch":       nil,
	"GET /emails":              (*call).listEmails,
	"GET /emails/{id}":         (*call).getEmail,
	"PATCH /emails/{id}":       (*call).updateEmail,
	"POST /emails/{id}/cancel": (*call).cancelEmail,
	"GET /webhooks":            (*call).listWebhooks,
	"POST /webhooks":           (*call).createWebhook,
	"GET /webhooks/{id}":       (*call).getWebhook,
	"PATCH /webhooks/{id}":     (*call).updateWebhook,
	"DELETE /webhooks/{id}":    (*call).deleteWebhook,
}

// unsupportedRoutes matches the parts of Resend's API that the fake does not have.
var unsupportedRoutes = regexp.MustCompile(`^/(` +
	`emails/(receiving|metrics)|emails/[^/]+/(attachments|share)|webhooks/[^/]+/[^/]+|api-keys|audiences|automations|` +
	`broadcasts|contact-properties|contacts|domains|events|inboxes|logs|oauth|segments|suppressions|templates|topics|usage` +
	`)(/|$)`)

func (c *call) serveOther(path string) {
	if c.Stop(c.At(StageOther)) {
		return
	}
	c.R.Body = http.MaxBytesReader(c.W, c.R.Body, maxOther)
	v, e := c.endpoint(path)
	if e != nil {
		c.answer(refusal(e))
		return
	}
	status := http.StatusOK
	if c.R.Method == http.MethodPost && path == "/webhooks" {
		status = http.StatusCreated
	}
	c.answer(answer{status: status, body: marshal(v)})
}

// endpoint calls the endpoint of a path and method, or says which of the two is
// wrong.
func (c *call) endpoint(path string) (any, *APIError) {
	if unsupportedRoutes.MatchString(path) {
		c.s.core.NoteUnknown(c.R.Method, c.R.URL.Path)
		return nil, must(404, "not_found").ofFake()
	}
	id := ""
	if parts := strings.Split(path, "/"); len(parts) > 2 && path != "/emails/batch" {
		id, parts[2] = parts[2], "{id}"
		path = strings.Join(parts, "/")
	}
	if f := endpoints[c.R.Method+" "+path]; f != nil {
		if e := c.admit(false); e != nil {
			return nil, e
		}
		return f(c, id)
	}
	c.s.core.NoteUnknown(c.R.Method, c.R.URL.Path)
	for known := range endpoints {
		if strings.HasSuffix(known, " "+path) {
			return nil, must(405, "method_not_allowed")
		}
	}
	e := must(404, "not_found")
	return nil, e.saying("%s%s", e.Message, c.Hint())
}

func (c *call) read(v any) *APIError {
	err := json.NewDecoder(c.R.Body).Decode(v)
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return errTooLarge
	}
	if err != nil {
		return must(400, "validation_error").saying("The request body is not valid JSON: %s.", err)
	}
	return nil
}

// listed is an email as GET /emails lists it: without its contents.
type listed struct {
	Email
	// These hide the fields of Email, and are never written.
	Object *struct{} `json:"object,omitempty"`
	HTML   *struct{} `json:"html,omitempty"`
	Text   *struct{} `json:"text,omitempty"`
	Tags   *struct{} `json:"tags,omitempty"`
}

// Email is an email as GET /emails/{id} gives it.
type Email struct {
	Object      string    `json:"object"`
	ID          string    `json:"id"`
	MessageID   string    `json:"message_id"`
	To          addresses `json:"to"`
	From        string    `json:"from"`
	CreatedAt   string    `json:"created_at"`
	Subject     string    `json:"subject"`
	Bcc         addresses `json:"bcc"`
	Cc          addresses `json:"cc"`
	ReplyTo     addresses `json:"reply_to"`
	LastEvent   string    `json:"last_event"`
	ScheduledAt *string   `json:"scheduled_at"`
	HTML        *string   `json:"html"`
	Text        *string   `json:"text"`
	Tags        []tag     `json:"tags,omitempty"`
}

// formatTime writes a time as the API does.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05.000000-07") }

// describe reads an email back.
func (s *Server) describe(e email) (Email, *APIError) {
	m, err := s.emails.load(e)
	if err != nil {
		return Email{}, must(500, "application_error").saying("%s", err)
	}
	x := Email{
		Object: "email", HTML: orNull(m.HTML), Text: orNull(m.Text), Tags: m.Tags,
		ID: e.id, MessageID: messageID(e.id), To: m.To, From: m.From,
		CreatedAt: formatTime(s.started.Add(e.at)), Subject: m.Subject,
		Bcc: append(addresses{}, m.Bcc...), Cc: append(addresses{}, m.Cc...), ReplyTo: append(addresses{}, m.ReplyTo...),
		LastEvent: e.lastEvent(s.engine.Now()),
	}
	if e.due != e.at {
		x.ScheduledAt = orNull(formatTime(s.started.Add(e.due)))
	}
	return x, nil
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// happening is one event in the life of an email.
type happening struct {
	event string
	due   time.Duration
}

// deferral is how long a deferred email waits when its rule names no time.
const deferral = time.Hour

// life lists what happens to the email, in order.
func (e email) life() []happening {
	var all []happening
	if e.due != e.at {
		all = append(all, happening{"scheduled", e.at})
	}
	if e.outcome.kind == Suppress {
		return append(all, happening{"suppressed", e.due})
	}
	all = append(all, happening{"sent", e.due})
	end := e.due + e.outcome.after
	switch e.outcome.kind {
	case Bounce:
		return append(all, happening{"bounced", end})
	case Complain:
		return append(all, happening{"delivered", end}, happening{"complained", end + e.outcome.after})
	case Fail:
		return append(all, happening{"failed", end})
	case Defer:
		return append(all, happening{"delivery_delayed", e.due}, happening{"delivered", e.due + cmp.Or(e.outcome.after, deferral)})
	}
	return append(all, happening{"delivered", end})
}

func (e email) lastEvent(now time.Duration) string {
	if e.canceled {
		return "canceled"
	}
	last := ""
	for _, h := range e.life() {
		if h.due <= now {
			last = h.event
		}
	}
	return last
}

func (c *call) email(id string) (email, *APIError) {
	if e, ok := c.s.emails.get(id); ok {
		return e, nil
	}
	return email{}, unknown("Email", id)
}

// unknown returns the error for an id that does not exist.
func unknown(what, id string) *APIError {
	if _, err := uuid.Parse(id); err != nil {
		return must(422, "invalid_parameter").saying("The `id` must be a valid UUID.")
	}
	return must(404, "not_found").saying("%s not found", what)
}

func (c *call) getEmail(id string) (any, *APIError) {
	e, err := c.email(id)
	if err != nil {
		return nil, err
	}
	return c.s.describe(e)
}

type page[T any] struct {
	Object  string `json:"object"`
	HasMore bool   `json:"has_more"`
	Data    []T    `json:"data"`
}

// listEmails lists the emails, the newest first.
func (c *call) listEmails(string) (any, *APIError) {
	p, err := c.page()
	if err != nil {
		return nil, err
	}
	some, more, ok := c.s.emails.list(p)
	if !ok {
		return nil, unknown("Email", p.after+p.before)
	}
	data := []listed{}
	for _, e := range some {
		x, err := c.s.describe(e)
		if err != nil {
			return nil, err // a list that leaves it out would say that it does not exist
		}
		x.HTML, x.Text = nil, nil // 100 emails may be gigabytes
		data = append(data, listed{Email: x})
	}
	return page[listed]{"list", more, data}, nil
}

// The bounds of a page, and its size when none is asked for.
const (
	pageMax     = 100
	pageDefault = 20
)

func (c *call) page() (paging, *APIError) {
	q := c.R.URL.Query()
	p := paging{pageDefault, q.Get("after"), q.Get("before")}
	if s := q.Get("limit"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 || n > pageMax {
			return p, must(422, "validation_error").saying("The `limit` must be a number between 1 and %d.", pageMax)
		}
		p.limit = n
	}
	if p.after != "" && p.before != "" {
		return p, must(422, "validation_error").saying("`after` and `before` cannot be used together.")
	}
	return p, nil
}

type changed struct {
	Object string `json:"object"`
	ID     string `json:"id"`
}

// updateEmail gives a scheduled email another time.
func (c *call) updateEmail(id string) (any, *APIError) {
	e, err := c.scheduled(id, "update")
	if err != nil {
		return nil, err
	}
	var ask struct {
		ScheduledAt string `json:"scheduled_at"`
	}
	if err := c.read(&ask); err != nil {
		return nil, err
	}
	if ask.ScheduledAt == "" {
		return nil, must(422, "missing_required_field").saying("Missing `scheduled_at` field.")
	}
	due, err := c.s.parseSchedule(ask.ScheduledAt)
	if err != nil {
		return nil, err
	}
	c.s.emails.change(id, func(e *email) { e.due = due })
	c.s.hooks.move(id, due-e.due)
	return changed{"email", id}, nil
}

// cancelEmail takes a scheduled email back.
func (c *call) cancelEmail(id string) (any, *APIError) {
	if _, err := c.scheduled(id, "cancel"); err != nil {
		return nil, err
	}
	c.s.emails.change(id, func(e *email) { e.canceled = true })
	c.s.hooks.cancel(id)
	return changed{"email", id}, nil
}

// scheduled finds an email that still waits for its time.
func (c *call) scheduled(id, what string) (email, *APIError) {
	e, err := c.email(id)
	if err == nil && (e.canceled || c.s.engine.Now() >= e.due) {
		err = must(422, "validation_error").saying("Cannot %s an email that is not scheduled.", what)
	}
	return e, err
}
