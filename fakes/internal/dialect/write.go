package dialect

import (
	"bytes"
	"encoding/base64"
	"maps"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/textproto"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// Email writes the message as a provider hands it on, for a fake that is no [Dialect]. Call it only once.
// The Message-ID and the date apply unless the message has such a header.
func (m *Message) Email(id string, at time.Time) []byte {
	m.showTemplate()
	var b bytes.Buffer
	m.writeStamp(&b, id, at)
	m.write(&b)
	return b.Bytes()
}

// stamped is the email as it is stored.
func (m *Message) stamped(id string, at time.Time) []byte {
	if m.raw != nil {
		return m.raw
	}
	var b bytes.Buffer
	m.writeStamp(&b, id, at)
	return append(b.Bytes(), m.contents...)
}

// writeStamp writes Date and Message-ID, unless the client has set them: RFC 5322 3.6 allows one of each.
func (m *Message) writeStamp(b *bytes.Buffer, id string, at time.Time) {
	if !m.hasHeader("Date") {
		writeHeader(b, "Date", at.UTC().Format(time.RFC1123Z))
	}
	if !m.hasHeader("Message-ID") {
		writeHeader(b, "Message-ID", id)
	}
}

// hasHeader also finds a name that has kept the client's spelling.
func (m *Message) hasHeader(name string) bool {
	for own, values := range m.Headers {
		if strings.EqualFold(own, name) && strings.Join(values, "") != "" {
			return true
		}
	}
	return false
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// writeHeader leaves an empty header out. It folds between encoded words, which are longer than their text.
func writeHeader(b *bytes.Buffer, name string, values ...string) {
	value := oneLine.Replace(strings.Join(values, ", "))
	if value == "" {
		return
	}
	b.WriteString(name)
	b.WriteString(": ")
	b.WriteString(strings.ReplaceAll(value, "?= =?", "?=\r\n =?"))
	b.WriteString("\r\n")
}

// encodeWords encodes a text that is not ASCII (RFC 2047). One in an unknown character set stays as it is.
func encodeWords(text string) string {
	if !utf8.ValidString(text) {
		return text
	}
	return mime.BEncoding.Encode("utf-8", oneLine.Replace(text))
}

// isOwnHeader reports whether a client may add a header of this name.
func isOwnHeader(name string) bool {
	lower := strings.ToLower(name)
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c == ':' || c > '~' }) &&
		lower != "content-type" && lower != "content-transfer-encoding" && lower != "mime-version"
}

// The boundaries cannot occur in quoted-printable or base64. They are fixed, so that the same email has the same hash.
const (
	boundary      = "=_mailproof"
	textsBoundary = "=_texts"
)

// write writes the email without its stamp. Writing into a buffer does not fail.
func (m *Message) write(b *bytes.Buffer) {
	m.writeHeaders(b)
	if m.sms {
		b.WriteString("Content-Type: text/plain; charset=utf-8\r\n\r\n" + m.Text)
		return
	}
	hasBothTexts := m.Text != "" && m.HTML != ""
	kind := "multipart/mixed"
	if hasBothTexts && len(m.Attachments) == 0 {
		kind = "multipart/alternative"
	}
	b.WriteString("Content-Type: " + kind + "; boundary=\"" + boundary + "\"\r\n\r\n")
	w := multipart.NewWriter(b)
	_ = w.SetBoundary(boundary)
	if hasBothTexts && len(m.Attachments) > 0 {
		m.writeNestedTexts(w)
	} else {
		m.writeTexts(w)
	}
	for _, a := range m.Attachments {
		a.write(w)
	}
	_ = w.Close()
}

// writeHeaders writes the fields, and then those of the client's headers that do not repeat one.
func (m *Message) writeHeaders(b *bytes.Buffer) {
	fields := []header{
		{"From", formatAddress(m.From)},
		{"To", formatAddresses(m.To)},
		{"Cc", formatAddresses(m.Cc)},
		{"Bcc", formatAddresses(m.Bcc)},
		{"Reply-To", formatAddresses(m.ReplyTo)},
		{"Subject", encodeWords(m.Subject)},
	}
	for _, field := range fields {
		writeHeader(b, field.Name, field.Value)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		repeatsField := slices.ContainsFunc(fields, func(field header) bool {
			return field.Value != "" && strings.EqualFold(field.Name, name)
		})
		if isOwnHeader(name) && !repeatsField {
			writeHeader(b, name, m.Headers[name]...)
		}
	}
	writeHeader(b, "MIME-Version", "1.0")
}

// writeNestedTexts writes the text and the HTML as one part.
func (m *Message) writeNestedTexts(w *multipart.Writer) {
	p, _ := w.CreatePart(textproto.MIMEHeader{"Content-Type": {`multipart/alternative; boundary="` + textsBoundary + `"`}})
	texts := multipart.NewWriter(p)
	_ = texts.SetBoundary(textsBoundary)
	m.writeTexts(texts)
	_ = texts.Close()
}

func (m *Message) writeTexts(w *multipart.Writer) {
	if m.Text != "" || m.HTML == "" {
		writeText(w, "text/plain", m.Text)
	}
	if m.HTML != "" {
		writeText(w, "text/html", m.HTML)
	}
}

func writeText(w *multipart.Writer, kind, text string) {
	p, _ := w.CreatePart(textproto.MIMEHeader{"Content-Type": {kind + "; charset=utf-8"}, "Content-Transfer-Encoding": {"quoted-printable"}})
	q := quotedprintable.NewWriter(p)
	_, _ = q.Write([]byte(text))
	_ = q.Close()
}

func (a Attachment) write(w *multipart.Writer) {
	h := textproto.MIMEHeader{"Content-Type": {"application/octet-stream"}, "Content-Transfer-Encoding": {"base64"}}
	if _, _, err := mime.ParseMediaType(a.Type); err == nil {
		h.Set("Content-Type", oneLine.Replace(a.Type))
	}
	disposition := "attachment"
	if a.ID != "" {
		disposition = "inline"
		h.Set("Content-Id", "<"+oneLine.Replace(strings.Trim(a.ID, "<>"))+">")
	}
	h.Set("Content-Disposition", mime.FormatMediaType(disposition, map[string]string{"filename": a.Name}))
	p, _ := w.CreatePart(h)
	var line []byte
	for encoded := range slices.Chunk([]byte(a.Base64), 76) {
		line = append(line[:0], encoded...)
		line = append(line, "\r\n"...)
		_, _ = p.Write(line)
	}
	for data := range slices.Chunk(a.Data, 57) { // 76 characters
		line = append(base64.StdEncoding.AppendEncode(line[:0], data), "\r\n"...)
		_, _ = p.Write(line)
	}
}
