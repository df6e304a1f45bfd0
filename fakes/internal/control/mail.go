package control

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"mailproof/fakes/decode"
	"mailproof/fakes/internal/mailbox"
)

// view is an email as the page shows it.
type view struct {
	ID            int64       `json:"id"`
	Message       string      `json:"message,omitempty"` // its ID in Mailpit's API
	Headers       [][2]string `json:"headers"`
	OtherHeaders  [][2]string `json:"other_headers"`
	Text          string      `json:"text"`
	GeneratedText string      `json:"generated_text,omitempty"` // from the HTML, if there is no text
	TextLinks     []textLink  `json:"text_links"`
	HasHTML       bool        `json:"has_html"`
	Attachments   []part      `json:"attachments"`
	Kept          int         `json:"kept"` // bytes that were kept of it
	Problem       string      `json:"problem,omitempty"`
}

type part struct {
	Name   string `json:"name"`
	Type   string `json:"type"`
	Size   int    `json:"size"`
	ID     string `json:"content_id,omitempty"`
	Text   string `json:"text,omitempty"`   // of a text, an invitation or an attached email
	Inline bool   `json:"inline,omitempty"` // the HTML shows it
}

// textLink is a link in the text. Its bounds count UTF-16 code units, as a browser does.
type textLink struct {
	From int    `json:"from"`
	To   int    `json:"to"`
	URL  string `json:"url"`
}

func textLinks(text string) []textLink {
	all := []textLink{}
	done, units := 0, 0
	unitsBefore := func(at int) int {
		units += len(utf16.Encode([]rune(text[done:at])))
		done = at
		return units
	}
	for _, link := range decode.FindLinks(text) {
		from := unitsBefore(link.From)
		all = append(all, textLink{From: from, To: unitsBefore(link.To), URL: link.URL})
	}
	return all
}

func (h *handler) load(w http.ResponseWriter, r *http.Request) (int64, []byte, bool) {
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
	if err != nil {
		fail(w, http.StatusBadRequest, fmt.Errorf("mail id %q is not a number", r.PathValue("id")))
		return 0, nil, false
	}
	raw, ok := h.Mail(id)
	if wanted := r.URL.Query().Get("message"); wanted != "" && wanted != publicID(h.messageOf(id)) {
		fail(w, http.StatusNotFound, errors.New("this email is gone"))
		return 0, nil, false
	}
	if !ok {
		fail(w, http.StatusNotFound, fmt.Errorf("no email is kept for row %d: it was not stored, or newer emails have taken its room", id))
	}
	return id, raw, ok
}

// messageOf returns the message that a row stored, or nil.
func (h *handler) messageOf(row int64) *mailbox.Message {
	for _, m := range slices.Backward(h.inbox.Box.WithDeleted()) {
		if slices.Contains(m.Rows, row) {
			return m
		}
	}
	return nil
}

// publicID is "" for no message. Rows are numbered anew after a reset or a restart, but this ID is never used again.
func publicID(m *mailbox.Message) string {
	if m == nil {
		return ""
	}
	return m.PublicID()
}

func (h *handler) mail(w http.ResponseWriter, r *http.Request) {
	id, raw, ok := h.load(w, r)
	if !ok {
		return
	}
	message := h.messageOf(id)
	v := render(h.inbox.Box.Decode(raw), len(raw))
	v.ID = id
	v.Message = publicID(message)
	v.Problem = strings.TrimSpace(h.cut(id, raw) + "\n" + v.Problem)
	if v.Text == "" && message != nil {
		v.GeneratedText = message.Content().Text
	}
	v.TextLinks = textLinks(cmp.Or(v.Text, v.GeneratedText))
	write(w, v)
}

// cut says in a sentence that the end of an email was not kept, and is "" for a whole one.
func (h *handler) cut(id int64, raw []byte) string {
	if h.MailSize == nil {
		return ""
	}
	size := h.MailSize(id)
	if size <= int64(len(raw)) {
		return ""
	}
	return fmt.Sprintf("The email has %d bytes, and only the first %d were kept. The last part shown may be incomplete, and later parts are missing.", size, len(raw))
}

func (h *handler) rawMail(w http.ResponseWriter, r *http.Request) {
	_, raw, ok := h.load(w, r)
	if !ok {
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(raw)
}

// htmlMail serves the email's HTML for a sandboxed frame: see [previewPolicy].
func (h *handler) htmlMail(w http.ResponseWriter, r *http.Request) {
	_, raw, ok := h.load(w, r)
	if !ok {
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", previewPolicy(r))
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("X-DNS-Prefetch-Control", "off")
	page, _ := forFrame(h.inbox.Box.Decode(raw))
	_, _ = io.WriteString(w, page)
}

// attachment serves one for the browser to show or save. Only types without scripts are shown.
func (h *handler) attachment(w http.ResponseWriter, r *http.Request) {
	_, raw, ok := h.load(w, r)
	if !ok {
		return
	}
	all := h.inbox.Box.Decode(raw).Attachments
	n, err := strconv.Atoi(r.PathValue("n"))
	if err != nil || n < 0 || n >= len(all) {
		fail(w, http.StatusNotFound, fmt.Errorf("the email has %d attachments, from 0", len(all)))
		return
	}
	a, how := all[n], "attachment"
	switch a.Type {
	case "image/png", "image/jpeg", "image/gif", "image/webp":
		how = "inline"
	}
	w.Header().Set("Content-Type", a.Type)
	w.Header().Set("Content-Disposition", mime.FormatMediaType(how, map[string]string{"filename": cmp.Or(a.Name, "attachment"+extensions[a.Type])}))
	w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = w.Write(a.Data)
}

// extensions are for the parts that often come without a name.
var extensions = map[string]string{"text/calendar": ".ics", "message/rfc822": ".eml", "message/global": ".eml"}

// mainHeaders are shown first, in this order.
var mainHeaders = []string{
	"From", "To", "Cc", "Bcc", "Reply-To", "Subject", "Date", "Message-Id", "X-Dedupe-Key", "X-Mailproof-Channel", "X-Mailproof-Template",
}

func render(m decode.Message, kept int) view {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(m.Header)), func(name string) bool { return slices.Contains(mainHeaders, name) })
	_, missing := forFrame(m)
	v := view{
		Headers: headers(m, mainHeaders), OtherHeaders: headers(m, others), Text: m.Text, HasHTML: m.HasHTML,
		Attachments: []part{}, Kept: kept, Problem: strings.TrimSpace(strings.Join(append(m.Problems, missing), "\n")),
	}
	inline := mailbox.InlineParts(m.Pictures())
	for i, a := range m.Attachments {
		v.Attachments = append(v.Attachments, part{
			Name: a.Name, Type: a.Type, Size: len(a.Data), ID: a.ID, Text: preview(a), Inline: inline[&m.Attachments[i]],
		})
	}
	return v
}

func headers(m decode.Message, names []string) [][2]string {
	all := [][2]string{}
	for _, name := range names {
		for _, value := range m.Header[name] {
			all = append(all, [2]string{name, decode.Header(value)})
		}
	}
	return all
}

// maxPreview is how many bytes of an attachment's text the page shows.
const maxPreview = 64 << 10

func preview(a decode.Attachment) string {
	text := a.Text()
	if extensions[a.Type] == ".eml" {
		text = attachedEmail(decode.Email(a.Data))
	}
	if len(text) > maxPreview {
		return strings.ToValidUTF8(text[:maxPreview], "") + "\n… Download the attachment to see the rest."
	}
	return text
}

func attachedEmail(m decode.Message) string {
	var b strings.Builder
	for _, h := range headers(m, mainHeaders) {
		b.WriteString(h[0] + ": " + h[1] + "\n")
	}
	for _, a := range m.Attachments {
		b.WriteString("Attachment: " + cmp.Or(a.Name, a.Type) + "\n")
	}
	return b.String() + "\n" + cmp.Or(m.Text, m.HTML)
}
