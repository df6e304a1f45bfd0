package dialect

import (
	"bytes"
	"cmp"
	"maps"
	"net/textproto"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"mailproof/fakes/decode"
	"mailproof/fakes/ledger"
)

// Message is one email or SMS of a request.
type Message struct {
	From                 string
	To, Cc, Bcc, ReplyTo []string // each may have a name
	Subject, Text, HTML  string
	Headers              textproto.MIMEHeader
	Attachments          []Attachment

	template string    // one that the provider keeps; the fake knows only its name
	data     variables // for it
	sms      bool
	raw      []byte   // as the client wrote it, in place of the fields
	rawFiles []string // the names of its attachments

	failure    *failure // why it is not sent
	wait       time.Duration
	recipients []string // bare, each once
	contents   []byte   // without Date and Message-ID, unless it is raw
	rows       []*ledger.Row
	id         string // the provider's
}

// Attachment is a file of an email. One with an ID is shown inside the HTML.
type Attachment struct {
	Name, Type, ID string
	Data           []byte
	// Base64 is the content as the client encoded it, in place of Data. It is written with its mistakes.
	Base64 string
}

// header is how JSON APIs list the headers of an email.
type header struct{ Name, Value string }

// addHeaders replaces those of the same name.
func (m *Message) addHeaders(list ...header) {
	own := textproto.MIMEHeader{}
	for _, h := range list {
		own.Add(h.Name, h.Value)
	}
	m.Headers = maps.Clone(m.Headers) // several messages may begin with the same ones
	if m.Headers == nil {
		m.Headers = textproto.MIMEHeader{}
	}
	maps.Copy(m.Headers, own)
}

// setRaw makes m an email that the client wrote. Its headers name the sender and the recipients, where m has none yet.
func (m *Message) setRaw(raw []byte) {
	email := decode.Email(raw)
	m.raw = raw
	m.Headers = email.Header
	for _, a := range email.Attachments {
		m.rawFiles = append(m.rawFiles, a.Name)
	}
	m.From, m.Subject = cmp.Or(m.From, m.Headers.Get("From")), decode.Header(m.Headers.Get("Subject"))
	if m.count() == 0 {
		m.To, m.Cc, m.Bcc = headerAddresses(m.Headers["To"]), headerAddresses(m.Headers["Cc"]), headerAddresses(m.Headers["Bcc"])
	}
}

func (m *Message) count() int { return len(m.To) + len(m.Cc) + len(m.Bcc) }

// size is what the email takes at least, and is known before it is written.
func (m *Message) size() int {
	n := len(m.Text) + len(m.HTML) + len(m.raw)
	for _, a := range m.Attachments {
		n += len(a.Data)
	}
	return n
}

type addressField struct {
	name string
	list []string
}

func (m *Message) addressFields() []addressField {
	return []addressField{{"From", []string{m.From}}, {"To", m.To}, {"Cc", m.Cc}, {"Bcc", m.Bcc}, {"Reply-To", m.ReplyTo}}
}

func (m *Message) fileNames() []string {
	names := slices.Clone(m.rawFiles)
	for _, a := range m.Attachments {
		names = append(names, a.Name)
	}
	return names
}

// extension is that of a file's name, in lower case and without its dot.
func extension(name string) string { return strings.ToLower(strings.TrimPrefix(path.Ext(name), ".")) }

// utf16Length counts characters as Twilio and Postmark do.
func utf16Length(text string) int { return len(utf16.Encode([]rune(text))) }

func (m *Message) hasBody() bool {
	return m.Text != "" || m.HTML != "" || m.template != "" || m.raw != nil
}

// Title is the subject in the ledger, by which duplicates are recognised.
func (m *Message) Title() string {
	switch {
	case m.Subject != "":
		return readable(m.Subject)
	case m.template != "":
		return strings.TrimSpace("template " + m.template + " " + m.data.String())
	case m.sms:
		return readable(m.Text)
	}
	return ""
}

// readable reads bytes that are not UTF-8 as the page does. JSON would make them all the same character.
func readable(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	return decode.Header(text)
}

// complete fills in what follows from the fields.
func (m *Message) complete() {
	seen := map[string]bool{}
	for _, a := range slices.Concat(m.To, m.Cc, m.Bcc) {
		if a = bare(a); !seen[a] && len(seen) < maxListed {
			seen[a], m.recipients = true, append(m.recipients, a)
		}
	}
	m.showTemplate()
	if m.raw != nil {
		m.contents = m.raw
		return
	}
	var b bytes.Buffer
	m.write(&b)
	m.contents = b.Bytes()
}

// SetTemplate makes m an email from a template that the provider keeps.
func (m *Message) SetTemplate(name string, data map[string]any) {
	m.template = name
	m.data = data
}

// showTemplate puts the name of a stored template into a header, and its data into the text.
func (m *Message) showTemplate() {
	if m.template == "" {
		return
	}
	m.addHeaders(header{"X-Mailproof-Template", m.template})
	if len(m.data) > 0 {
		m.Text = strings.TrimSpace(m.Text + "\n\n" + m.data.String())
	}
}
