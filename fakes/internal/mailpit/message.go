package mailpit

import (
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/mail"
	"net/url"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/jhillyerd/enmime/v2"

	"mailproof/fakes/decode"
	"mailproof/fakes/internal/mailbox"
)

// Message is the JSON of a whole message. Mailpit has no Link, Links or Codes.
type Message struct {
	common
	ReturnPath          string
	ListUnsubscribe     listUnsubscribe
	Date                time.Time
	Text, HTML          string
	Inline, Attachments []attachment
	Link                string
	Links, Codes        []string
}

type attachment struct {
	PartID, FileName, ContentType, ContentID string
	Size                                     int
	Checksums                                struct{ MD5, SHA1, SHA256 string }
}

type listUnsubscribe struct {
	Header             string
	Links              []string
	Errors, HeaderPost string
}

// Open returns a whole message, and marks it as read.
func (a *API) Open(m *mailbox.Message) Message {
	a.mark(true, m)
	c := m.Content()
	fields, decoded := c.Fields, c.Bodies()
	date, err := mail.ParseDate(fields.Get("Date"))
	if _, offset := date.Zone(); err != nil || max(offset, -offset) >= 24*60*60 { // JSON has no such zone
		date = created(m)
	}
	codes, _ := decoded.Codes()
	return Message{
		common: commonOf(m, c.Problem).withoutNull(), ReturnPath: cmp.Or(m.Sender, m.Header().From.Address), Date: date,
		ListUnsubscribe: unsubscribeLinks(decode.Header(fields.Get("List-Unsubscribe")), fields.Get("List-Unsubscribe-Post")),
		Text:            c.Text, HTML: c.HTML, Inline: attachments(c.Inline), Attachments: attachments(c.Attachments),
		Link: cmp.Or(decoded.ActionLinks()...), Links: orEmpty(decoded.Links()), Codes: orEmpty(codes),
	}
}

// attachments leaves out the parts that have neither a name nor an ID.
func attachments(parts []*enmime.Part) []attachment {
	all := []attachment{}
	for _, p := range parts {
		a := attachment{
			PartID: p.PartID, FileName: cmp.Or(p.FileName, p.ContentID), ContentType: p.ContentType,
			ContentID: p.ContentID, Size: len(p.Content),
		}
		if a.FileName == "" {
			continue
		}
		a.Checksums.MD5 = fmt.Sprintf("%x", md5.Sum(p.Content))
		a.Checksums.SHA1 = fmt.Sprintf("%x", sha1.Sum(p.Content))
		a.Checksums.SHA256 = fmt.Sprintf("%x", sha256.Sum256(p.Content))
		all = append(all, a)
	}
	return all
}

var (
	bracketed     = regexp.MustCompile(`<([^<>]*)>`)
	bracketedList = regexp.MustCompile(`^\s*(\([^()]*\)\s*)*<[^<>]*>\s*(\([^()]*\)\s*)*(,\s*(\([^()]*\)\s*)*<[^<>]*>\s*(\([^()]*\)\s*)*)*$`)
	unsubscribeTo = regexp.MustCompile(`^(mailto:|(?i:https?)://)[a-zA-Z0-9]\S*$`)
)

// unsubscribeLinks reads List-Unsubscribe (RFC 2369). Mailpit allows one address and one web link.
func unsubscribeLinks(header, post string) listUnsubscribe {
	if header == "" {
		return listUnsubscribe{Links: []string{}}
	}
	u := listUnsubscribe{Header: header, Links: []string{}, HeaderPost: post}
	links := bracketed.FindAllStringSubmatch(header, 3)
	if !bracketedList.MatchString(header) || len(links) > 2 {
		u.Errors = fmt.Sprintf("%q is not one or two links in <>, with a comma between them", header)
		return u
	}
	for _, m := range links {
		switch link := m[1]; {
		case !unsubscribeTo.MatchString(link):
			u.Errors = fmt.Sprintf("%q is no mailto: or http(s):// link without spaces", link)
		case len(u.Links) == 1 && strings.EqualFold(u.Links[0][:4], link[:4]):
			u.Errors = fmt.Sprintf("%q is the second link of its kind", link)
		default:
			u.Links = append(u.Links, link)
		}
	}
	return u
}

// lookUp finds a message by its ID, or for "latest" the newest that matches the request's query.
func (a *API) lookUp(r *http.Request, id string) (*mailbox.Message, error) {
	found := a.Box.Get(id)
	if id == "latest" {
		var err error
		if found, err = a.find(r, r.URL.Query().Get("query")); err != nil {
			return nil, err
		}
	}
	if len(found) == 0 {
		return nil, errNotFound
	}
	return found[0], nil
}

func (a *API) message(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	return writeJSON(w, a.Open(m))
}

func (a *API) headers(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	return writeJSON(w, m.Fields())
}

func (a *API) raw(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	if r.URL.Query().Get("dl") == "1" {
		w.Header().Set("Content-Disposition", `attachment; filename="`+m.PublicID()+`.eml"`)
	}
	return writeRaw(w, "text/plain; charset=utf-8", m)
}

func writeRaw(w http.ResponseWriter, contentType string, m *mailbox.Message) error {
	w.Header().Set("Content-Type", contentType)
	_, _ = io.Copy(w, m.Raw()) // fails only if the client has disconnected
	return nil
}

func (a *API) part(w http.ResponseWriter, r *http.Request) error {
	m, err := a.lookUp(r, r.PathValue("id"))
	if err != nil {
		return err
	}
	for _, p := range m.Content().Parts() {
		if p.PartID == r.PathValue("part") {
			w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'") // it may be HTML or SVG
			w.Header().Set("Content-Disposition", `inline; filename="`+url.PathEscape(cmp.Or(p.FileName, p.ContentID))+`"`)
			return write(w, cmp.Or(p.ContentType, "application/octet-stream"), p.Content)
		}
	}
	return statusError{http.StatusNotFound, "The message has no such part"}
}

// viewPolicy lets an email look as in a mail program, without scripts, frames or forms. It has no
// sandbox, in which the tools that drive a browser could not work.
const viewPolicy = "default-src 'none'; style-src * 'unsafe-inline'; img-src * data:; font-src * data:; form-action 'none'; base-uri 'none'"

func (a *API) view(w http.ResponseWriter, r *http.Request) error {
	file := r.PathValue("file")
	kind := path.Ext(file)
	m, err := a.lookUp(r, strings.TrimSuffix(file, kind))
	switch {
	case err != nil:
		return err
	case kind == "":
		return toPage(w, "../", url.Values{"message": {m.PublicID()}})
	case kind != ".html" && kind != ".txt":
		return errNotFound
	}
	a.mark(true, m)
	c := m.Content()
	switch {
	case kind == ".txt":
		return write(w, "text/plain; charset=utf-8", []byte(c.Text))
	case c.HTML == "":
		return statusError{http.StatusNotFound, "This message does not contain a HTML part"}
	}
	w.Header().Set("Content-Security-Policy", viewPolicy)
	return write(w, "text/html; charset=utf-8", linkParts(c, webRoot(r)+"/api/v1/message/"+m.PublicID()+"/part/"))
}

// webRoot is the prefix that a server has stripped from the path of a request for /view/.
func webRoot(r *http.Request) string {
	u, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(path.Dir(path.Dir(path.Clean(u.EscapedPath()))), "/")
}

// linkParts replaces each cid: URL by the address of its part.
func linkParts(c mailbox.Content, base string) []byte {
	email := decode.Message{HTML: c.HTML}
	for _, p := range c.Parts() {
		id := cmp.Or(p.Header.Get("Content-Id"), p.ContentID) // the parser's own has lost its plus signs
		email.Attachments = append(email.Attachments, decode.Attachment{Name: p.PartID, ID: strings.Trim(id, "<> ")})
	}
	var page []byte
	done := 0
	for _, p := range email.Pictures() {
		if p.Part != nil {
			page = append(page, c.HTML[done:p.From]+html.EscapeString(base+p.Part.Name)...)
			done = p.To
		}
	}
	return append(page, c.HTML[done:]...)
}
