package mailbox

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jhillyerd/enmime/v2"
	"golang.org/x/net/html"

	"mailproof/fakes/decode"
)

// Content is a whole message as Mailpit reads it. It is not cached, but simultaneous readers share it.
type Content struct {
	Fields              textproto.MIMEHeader
	Text, HTML          string // Text is made from the HTML if there is none
	Inline, Attachments []*enmime.Part
	Problem             string // says what is missing

	embedded int // parts that call themselves inline
	sent     []byte
}

// Summary is what Mailpit's list shows of the content.
type Summary struct {
	Snippet     string
	Attachments int
	Problem     string

	inline int
}

// Content parses the message.
func (m *Message) Content() Content { return m.content(true) }

// Limits of enmime's work: each multipart reads its content once more, and each level of HTML its text.
const (
	maxParts      = 1000
	maxMultiparts = 100
	maxConverted  = 4 << 20
)

// maxParsing bounds the bytes of the emails that are parsed at a time. A larger one is parsed alone.
const maxParsing = 32 << 20

// reserve waits until an email may be parsed.
func (b *Box) reserve(raw []byte) (release func()) {
	size := int64(min(len(raw), maxParsing))
	_ = b.parsing.Acquire(context.Background(), size) // fails only when the context ends
	return func() { b.parsing.Release(size) }
}

// Decode is [decode.Email] within the limit of what is parsed at a time.
func (b *Box) Decode(raw []byte) decode.Message {
	defer b.reserve(raw)()
	return decode.Email(raw)
}

func (m *Message) content(withText bool) Content {
	shared, _, _ := m.box.parses.Do(fmt.Sprint(m.ID, withText), func() (any, error) {
		raw, problem := m.stored()
		defer m.box.reserve(raw)()
		c := Content{Fields: m.fields(raw), Problem: problem, sent: raw}
		if head, rest := m.withEnvelope(raw); !c.parse(io.MultiReader(bytes.NewReader(head), bytes.NewReader(rest)), withText) {
			c.parseLeniently()
		}
		if withText && c.Text == "" {
			c.Text = visibleText(c.HTML, true)
		}
		return c, nil
	})
	return shared.(Content)
}

// maxReparsed is how much of an email is read a second time, for its links and codes.
const maxReparsed = 1 << 20

// Bodies returns the texts in which to look for links and codes. Unlike Mailpit's parser, [decode.Email] joins
// flowed lines and several HTML parts.
func (c Content) Bodies() decode.Message {
	d := decode.Email(c.sent[:min(len(c.sent), maxReparsed)])
	if len(c.sent) > maxReparsed {
		d.Text, d.HTML = cmp.Or(c.Text, d.Text), cmp.Or(c.HTML, d.HTML)
	}
	return d
}

func countMultiparts(raw []byte) (n int) {
	const name = "multipart/"
	for piece := range bytes.SplitAfterSeq(raw, []byte("/")) {
		if bytes.EqualFold(piece[max(len(piece)-len(name), 0):], []byte(name)) {
			n++
		}
	}
	return n
}

// parse uses Mailpit's parser, which decides the part IDs and the generated text.
func (c *Content) parse(raw io.Reader, withText bool) bool {
	if countMultiparts(c.sent) > maxMultiparts {
		return false
	}
	e, err := enmime.NewParser(
		enmime.DisableCharacterDetection(true), enmime.MaxMIMEParts(maxParts), enmime.MaxStoredPartErrors(1),
		enmime.DisableTextConversion(!withText || len(c.sent) > maxConverted),
	).ReadEnvelope(raw)
	if err != nil {
		return false
	}
	c.Text, c.HTML, c.Attachments = e.Text, e.HTML, e.Attachments
	c.Inline, c.embedded = slices.Concat(e.Inlines, e.OtherParts), len(e.Inlines)
	return true
}

// parseLeniently reads a message that Mailpit would lose.
func (c *Content) parseLeniently() {
	d := decode.Email(c.sent)
	c.Text, c.HTML = d.Text, d.HTML
	c.Problem = cmp.Or(c.Problem, strings.Join(d.Problems, " "))
	for i, a := range d.Attachments {
		c.Attachments = append(c.Attachments, &enmime.Part{
			PartID: strconv.Itoa(i + 1), FileName: a.Name, ContentType: a.Type, ContentID: a.ID, Content: a.Data,
		})
	}
}

// Parts returns the inline parts and the attachments.
func (c Content) Parts() []*enmime.Part { return slices.Concat(c.Inline, c.Attachments) }

// Summary is computed once.
func (m *Message) Summary() *Summary {
	if s := m.summary.Load(); s != nil {
		return s
	}
	c := m.content(false)
	s := &Summary{Snippet: c.snippet(), Attachments: len(c.Attachments), Problem: c.Problem, inline: c.embedded}
	m.summary.Store(s)
	return s
}

const maxSnippet = 200

func (c Content) snippet() string {
	text := collapse(c.Text)
	if strings.TrimSpace(c.HTML) != "" {
		text = visibleText(c.HTML, false)
	}
	return shorten(text)
}

func shorten(text string) string {
	if len(text) <= maxSnippet {
		return text
	}
	end := maxSnippet
	if last, size := utf8.DecodeLastRuneInString(text[:end]); size > 1 || last == utf8.RuneError {
		for end--; end > 0 && !utf8.RuneStart(text[end]); end-- {
		}
	}
	return text[:end] + "..."
}

// searchText is what a bare term searches: addresses, subject, file names, and the HTML or else the text.
func (m *Message) searchText() string {
	c := m.content(false)
	words := append(addressesAndSubject(c.Fields), cmp.Or(visibleText(c.HTML, true), c.Text))
	for _, a := range c.Attachments {
		words = append(words, a.FileName)
	}
	return normalize(strings.Join(words, " "))
}

func addressesAndSubject(fields textproto.MIMEHeader) (words []string) {
	for _, name := range []string{"From", "Subject", "To", "Cc", "Bcc", "Reply-To", "Return-Path"} {
		field := fields.Get(name)
		words = append(words, decode.Header(field))
		if strings.Contains(field, `"@`) { // a query has its local parts unquoted
			words = append(words, searchable(addresses(field)...))
		}
	}
	return words
}

var (
	hiddenElements = strings.Fields("script style title noscript")
	// blockElements are Mailpit's, which lacks some.
	blockElements = strings.Fields("address article aside blockquote div dl dt footer h1 h2 h3 h4 h5 h6 header hr li " +
		"main nav ol p pre table td tfoot th thead ul video")
)

// visibleText returns the text of HTML in one line, if asked with the target of each link after its text.
func visibleText(source string, links bool) string {
	var b strings.Builder
	z := html.NewTokenizer(strings.NewReader(source))
	target, hidden := "", false
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		t := z.Token()
		switch {
		case kind == html.TextToken && !hidden:
			b.WriteString(t.Data)
		case kind == html.TextToken, kind == html.CommentToken:
		case t.Data == "br", t.Data == "img", kind == html.EndTagToken && slices.Contains(blockElements, t.Data):
			b.WriteByte(' ')
		case t.Data == "a" && links:
			b.WriteString(target)
			target = linkTarget(t)
		}
		hidden = kind == html.StartTagToken && slices.Contains(hiddenElements, t.Data)
	}
	return strings.Join(strings.FieldsFunc(b.String()+target, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}

func linkTarget(t html.Token) string {
	for _, a := range t.Attr {
		if a.Key == "href" && strings.HasPrefix(strings.ToLower(a.Val), "http") {
			return " " + a.Val + " "
		}
	}
	return ""
}

func isSpace(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

func collapse(text string) string { return strings.Join(strings.FieldsFunc(text, isSpace), " ") }

// normalize is applied to search terms and to what they search, so that a phrase spans line breaks and punctuation.
func normalize(text string) string {
	if isOneWord := consistsOf(text, "@.+-_"); isOneWord || text == "" {
		return strings.ToLower(text)
	}
	words := strings.FieldsFunc(text, func(r rune) bool {
		switch r {
		case '<', '>', '"', ',', ';', '(', ')':
			return true
		}
		return isSpace(r)
	})
	return strings.ToLower(strings.Join(words, " "))
}
