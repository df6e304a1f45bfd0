package mailpit

import (
	"bytes"
	"cmp"
	"errors"
	"mime"
	"net/http"
	"net/mail"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/internal/mailbox"
)

// hogMessage is a message as MailHog shows it: nothing is decoded, and From and To are the envelope.
type hogMessage struct {
	ID      string
	From    hogPath
	To      []hogPath
	Content hogContent
	Created time.Time
	MIME    *hogMIME
	Raw     struct {
		From       string
		To         []string
		Data, Helo string
	}
}

type hogPath struct {
	Relays                  []string
	Mailbox, Domain, Params string
}

type hogContent struct {
	Headers textproto.MIMEHeader
	Body    string
	Size    int
	MIME    *hogMIME
}

type hogMIME struct{ Parts []hogContent }

func hogMessageOf(m *mailbox.Message) hogMessage {
	sent := bytes.TrimSuffix(m.Sent(), []byte("\r\n"))
	h := hogMessage{ID: m.PublicID(), From: hogPathOf(m.Sender), Created: m.At, Content: hogContentOf(sent, 0)}
	for _, to := range m.Recipients {
		h.To = append(h.To, hogPathOf(to))
	}
	h.MIME, h.Content.MIME = h.Content.MIME, nil
	for name, values := range m.Fields() {
		if name == "Received" || name == "Return-Path" {
			h.Content.Headers[name] = values
		}
	}
	if h.Content.Headers["Message-Id"] == nil && h.Content.Headers["Message-ID"] == nil {
		h.Content.Headers["Message-ID"] = []string{m.Header().MessageID}
	}
	h.Raw.From, h.Raw.To, h.Raw.Data, h.Raw.Helo = m.Sender, m.Recipients, string(sent), m.Client
	return h
}

func hogPathOf(address string) hogPath {
	local, domain, _ := strings.Cut(address, "@")
	return hogPath{Mailbox: local, Domain: domain}
}

// Limits of the parts that are taken apart: each level repeats its content.
const maxHogDepth, maxHogParts = 5, 1000

var (
	headerEnd = regexp.MustCompile(`(?:^|\r?\n)\r?\n`)
	fieldName = regexp.MustCompile(`(?m)^[^\s:]+`)
)

func hogContentOf(raw []byte, depth int) hogContent {
	head, body := raw, []byte(nil)
	if at := headerEnd.FindIndex(raw); at != nil {
		head, body = raw[:at[0]], raw[at[1]:]
	}
	fields := mailbox.ReadFields(append(slices.Clip(head), "\r\n\r\n"...))
	c := hogContent{Headers: textproto.MIMEHeader{}, Body: string(body), Size: len(raw)}
	for _, name := range fieldName.FindAllString(string(head), -1) { // MailHog keeps the sender's spelling
		if values := fields.Values(name); values != nil {
			c.Headers[name] = values
		}
	}
	kind, params, _ := mime.ParseMediaType(fields.Get("Content-Type"))
	if !strings.HasPrefix(kind, "multipart/") || params["boundary"] == "" || depth == maxHogDepth {
		return c
	}
	c.MIME = &hogMIME{}
	// As in MailHog, what stands before the first boundary and after the last is a part too.
	for _, part := range bytes.SplitN(body, []byte("--"+params["boundary"]), maxHogParts) {
		if len(part) == 0 {
			continue
		}
		if part = bytes.Trim(part, "\r\n"); !headerEnd.Match(part) {
			c.MIME.Parts = append(c.MIME.Parts, hogContent{Headers: textproto.MIMEHeader{}, Body: string(part), Size: len(part)})
			continue
		}
		c.MIME.Parts = append(c.MIME.Parts, hogContentOf(part, depth+1))
	}
	return c
}

func (a *API) hogList(w http.ResponseWriter, r *http.Request) error {
	return writeHogList(w, r, a.Box.Search(mailbox.Query{}))
}

// hogKinds say where each kind of search looks for its text, which is in lower case.
var hogKinds = map[string]func(m *mailbox.Message, text string) bool{
	"to": func(m *mailbox.Message, text string) bool {
		return containsAny(text, m.Recipients...) || slices.ContainsFunc(m.Header().To, func(a *mail.Address) bool {
			return containsAny(text, a.Name+" <"+a.Address+">")
		})
	},
	"from": func(m *mailbox.Message, text string) bool {
		return containsAny(text, m.Sender, m.Header().From.Name+" <"+m.Header().From.Address+">")
	},
	"containing": func(m *mailbox.Message, text string) bool { return containsAny(text, string(m.Sent())) },
}

func containsAny(lower string, texts ...string) bool {
	return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(strings.ToLower(s), lower) })
}

func (a *API) hogSearch(w http.ResponseWriter, r *http.Request) error {
	match, text := hogKinds[r.URL.Query().Get("kind")], strings.ToLower(r.URL.Query().Get("query"))
	if match == nil || text == "" {
		return errors.New("a search needs a query, and the kind from, to or containing")
	}
	return writeHogList(w, r, a.Box.Search(mailbox.Query{}.And(func(m *mailbox.Message) bool { return match(m, text) })))
}

const maxHogPage = 250

func writeHogList(w http.ResponseWriter, r *http.Request, found []*mailbox.Message) error {
	start, limit := paging(r.URL.Query())
	items := []hogMessage{}
	for _, m := range page(found, start, min(cmp.Or(limit, 50), maxHogPage)) {
		items = append(items, hogMessageOf(m))
	}
	return writeJSON(w, map[string]any{"total": len(found), "count": len(items), "start": start, "items": items})
}

func (a *API) hogMessage(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	return writeJSON(w, hogMessageOf(m))
}

func (a *API) hogDownload(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Disposition", `attachment; filename="`+m.PublicID()+`.eml"`)
	return writeRaw(w, "message/rfc822", m)
}

func (a *API) hogDelete(_ http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err == nil {
		a.delete([]*mailbox.Message{m})
	}
	return err
}

// isMailHogClient recognises the npm package mailhog by the headers that it alone leaves out. Both APIs have
// DELETE /api/v1/messages, and that client fails on Mailpit's "ok" because it is not JSON.
func isMailHogClient(r *http.Request) bool {
	return r.ContentLength == 0 && r.UserAgent()+r.Header.Get("Accept")+r.Header.Get("Accept-Encoding") == ""
}
