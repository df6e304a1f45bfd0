// Package decode reads an email as a mail program does. The page of the fakes, their ledger and the
// checks all use it, so they see the same text.
//
// It never fails: what can be read is returned, and [Message.Problems] says what is wrong. All text is
// valid UTF-8. The structure is read by enmime. Contents are decoded here, because enmime converts the
// character set of text attachments, whose bytes must stay as they were sent.
package decode

import (
	"bytes"
	"cmp"
	"fmt"
	"net/textproto"
	"slices"
	"strings"

	"github.com/jhillyerd/enmime/v2"
)

// Limits of one email.
const (
	maxParts      = 1000
	maxMultiparts = 30  // each of them reads its content once more
	maxBoundary   = 998 // a whole line; RFC 2046 allows 70 characters
	maxProblems   = 10
	maxProblemLen = 300
)

// Message is a decoded email.
type Message struct {
	// Header has the values as they were sent, unfolded. [Header] decodes one.
	Header textproto.MIMEHeader
	// Text and HTML are the bodies. Several of one kind are joined in their order.
	Text, HTML string
	// HasHTML is also true for an empty HTML body.
	HasHTML bool
	// Parts are the Content-Type headers of the outermost parts. It is empty without a multipart.
	Parts       []string
	Attachments []Attachment
	// Problems are sentences about what the sender did wrong, or what could not be read.
	Problems []string
}

// Attachment is a file, a picture of the HTML, or any other part that is not a body.
type Attachment struct {
	// Name is the sender's, and may be empty. It is not safe as a path.
	Name string
	// Type is the media type without parameters, in lower case.
	Type string
	// ID is the Content-ID without its angle brackets.
	ID string
	// Data is the content as it was before the sender encoded it.
	Data []byte

	charset string
}

// Text returns the content of a text/* attachment or a delivery report, and "" for other types.
func (a Attachment) Text() string {
	if !strings.HasPrefix(a.Type, "text/") && a.Type != "message/delivery-status" {
		return ""
	}
	text, _ := toUTF8(a.Data, a.charset)
	return text
}

// Email decodes an email, of which the end may be missing.
func Email(raw []byte) Message {
	r := reader{boundaries: map[string]bool{}}
	r.raw = r.endHeader(withoutPrefix(withoutDoubleCR(raw)))
	root, err := r.parse()
	if r.endHeadersOfParts() {
		root, err = r.parse()
	}
	if err != nil {
		r.problem("The parts are shown as they were sent: %v.", err)
		r.flat = true
		root, err = r.parse()
	}
	if err != nil {
		root = &enmime.Part{Header: textproto.MIMEHeader{}, Content: raw}
	}
	r.Header = root.Header
	for p := root.FirstChild; p != nil; p = p.NextSibling {
		r.Parts = append(r.Parts, p.Header.Get("Content-Type"))
	}
	r.take(root)
	r.Text, r.HTML = r.text.String(), r.html.String()
	return r.Message
}

type reader struct {
	Message
	raw        []byte
	text, html strings.Builder
	flat       bool            // multiparts are not taken apart
	boundaries map[string]bool // of the multiparts that are
}

func (r *reader) problem(format string, args ...any) {
	if len(r.Problems) == maxProblems {
		return
	}
	text := fmt.Sprintf(format, args...)
	if len(text) > maxProblemLen {
		text = text[:maxProblemLen] + "…"
	}
	if text = strings.ToValidUTF8(text, "\uFFFD"); !slices.Contains(r.Problems, text) {
		r.Problems = append(r.Problems, text)
	}
}

func (r *reader) parse() (*enmime.Part, error) {
	return enmime.NewParser(
		enmime.RawContent(true),
		enmime.SkipMalformedParts(true),
		enmime.MaxMIMEParts(maxParts),
		enmime.MaxStoredPartErrors(maxProblems),
		enmime.SetReadPartErrorPolicy(func(*enmime.Part, error) bool { return true }),
		enmime.SetCustomParseMediaType(r.structure),
	).ReadParts(bytes.NewReader(r.raw))
}

// structure tells enmime which parts to take apart. Of any other multipart it would drop the content.
func (r *reader) structure(value string) (string, map[string]string, []string, error) {
	kind, params := parameters(value)
	if !strings.HasPrefix(kind, "multipart/") {
		return kind, nil, nil, nil
	}
	boundary := params["boundary"]
	switch {
	case r.flat:
	case boundary == "":
		r.problem("A part of type %s names no boundary, and is shown as it was sent.", kind)
	case len(r.boundaries) == maxMultiparts && !r.boundaries[boundary]:
		r.problem("The email has more than %d multiparts. The others are shown as they were sent.", maxMultiparts)
	case len(boundary) > maxBoundary || !bytes.Contains(r.raw, []byte("\n--"+boundary)):
		r.problem("No part begins with the boundary %q, so the content is shown as it was sent.", boundary)
	default:
		r.boundaries[boundary] = true
		return kind, map[string]string{"boundary": boundary}, nil, nil
	}
	return "text/plain", nil, nil, nil
}

// take adds a part and all parts inside it.
func (r *reader) take(p *enmime.Part) {
	for _, e := range p.Errors {
		switch e.Name {
		case enmime.ErrorMissingContentType: // RFC 2045 has a default
		case enmime.ErrorMissingBoundary:
			r.problem("The closing boundary %q is missing: the end of the email may be lost.", "--"+p.Boundary+"--")
		default:
			r.problem("%s: %s.", e.Name, e.Detail)
		}
	}
	if p.Boundary == "" {
		r.leaf(p)
	} else if p.FirstChild == nil {
		r.problem("A part of type %s has nothing in it that can be read.", p.ContentType)
	}
	for child := p.FirstChild; child != nil; child = child.NextSibling {
		r.take(child)
	}
}

func (r *reader) leaf(p *enmime.Part) {
	kind, params := parameters(p.Header.Get("Content-Type"))
	disposition, file := parameters(p.Header.Get("Content-Disposition"))
	a := Attachment{
		Name: Header(cmp.Or(file["filename"], params["name"])), Type: effectiveType(kind, p.Parent),
		ID: strings.Trim(p.Header.Get("Content-Id"), "<> "), charset: params["charset"],
	}
	var wrong string
	if a.Data, wrong = transferDecode(p.Content, p.Header.Get("Content-Transfer-Encoding")); wrong != "" {
		r.problem("The part %s %s.", cmp.Or(a.Name, a.Type), wrong)
	}
	// A text with a file name is the body only if no other came before it.
	body := (a.Type == "text/plain" || a.Type == "text/html") && disposition != "attachment" &&
		(a.Name == "" || r.text.Len() == 0 && !r.HasHTML)
	if body {
		r.body(a, params)
	}
	if !body || a.Name != "" {
		r.Attachments = append(r.Attachments, a)
	}
}

// effectiveType applies the defaults of RFC 2045 5.2 and RFC 2046 5.1.5.
func effectiveType(kind string, parent *enmime.Part) string {
	switch {
	case kind == "" && parent != nil && parent.ContentType == "multipart/digest":
		return "message/rfc822"
	case !mediaType.MatchString(kind), strings.HasPrefix(kind, "multipart/"):
		return "text/plain"
	}
	return kind
}

func (r *reader) body(a Attachment, params map[string]string) {
	into := &r.text
	if a.Type == "text/html" {
		into, r.HasHTML = &r.html, true
		a.charset = cmp.Or(a.charset, metaCharset(a.Data))
	}
	text, wrong := toUTF8(a.Data, a.charset)
	if wrong != "" {
		r.problem("The part %s %s.", a.Type, wrong)
	}
	if a.Type == "text/plain" && strings.EqualFold(params["format"], "flowed") {
		text = unflow(text, strings.EqualFold(params["delsp"], "yes"))
	}
	if into.Len() > 0 && !strings.HasSuffix(into.String(), "\n") {
		into.WriteString("\r\n")
	}
	into.WriteString(text)
}
