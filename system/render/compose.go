package render

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"mime"
	netmail "net/mail"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/provider"
)

// compose writes RFC 5322: multipart/alternative, or plain text if there is no HTML. It is ASCII
// unless an address needs SMTPUTF8. Retries send the stored bytes, but change those of a correct
// email only for a good reason: after a restore, it is rendered again under the same idempotency key.
func (r *Renderer) compose(in Rendering, p parts) ([]byte, error) {
	if in.Date.IsZero() {
		return nil, errors.New("the email has no date")
	}
	sum := sha256.Sum256([]byte(in.DedupeKey))
	id := hex.EncodeToString(sum[:16])
	w := mimeWriter{common: p.common}
	w.Grow(1200 + (len(p.text)+len(p.markup))*5/4)
	w.write("Auto-Submitted: auto-generated\r\n") // RFC 3834: no vacation replies
	w.token("Date", in.Date.UTC().Format(time.RFC1123Z))
	for _, h := range p.listHeaders() {
		w.token(h[0], h[1])
	}
	w.write("MIME-Version: 1.0\r\nMessage-ID: <", cmp.Or(in.MessageID, id), "@", r.domain, ">\r\n")
	for _, h := range in.TrackingHeaders {
		w.token(h[0], h[1])
	}
	w.token(contract.MailHeaderResendIdempotencyKey, in.DedupeKey)
	w.folded("Subject", mime.QEncoding.Encode("UTF-8", literal(p.subject)))
	w.token(contract.MailHeaderDedupeKey, in.DedupeKey)
	w.folded("From", r.fromHeader)
	if p.to.name != "" {
		w.folded("To", p.to.header())
	} else { // net/mail leaves a backslash in an encoded word, and then cannot read what it wrote
		w.folded("To", (&netmail.Address{Name: strings.ReplaceAll(p.name, `\`, "/"), Address: p.to.address}).String())
	}
	if p.replyTo.address != "" {
		w.folded("Reply-To", p.replyTo.header())
	}
	if p.markup == "" {
		w.part("text/plain", p.text)
	} else {
		boundary := p.boundary(id)
		w.write("Content-Type: multipart/alternative;\r\n boundary=", boundary, "\r\n\r\n--", boundary, "\r\n")
		w.part("text/plain", p.text)
		w.write("\r\n--", boundary, "\r\n")
		w.html(p, id)
		w.write("\r\n--", boundary, "--\r\n")
	}
	body := attach(w.Bytes(), p.files, id)
	if err := provider.CheckLines(body); err != nil {
		return nil, fmt.Errorf("compose: %w", err)
	}
	return body, nil
}

// boundary is one that the texts do not have: a field could end the part with it.
func (p parts) boundary(id string) string {
	if strings.Contains(p.text, id) || strings.Contains(p.markup, id) {
		sum := sha256.Sum256([]byte(p.text + p.markup))
		id = hex.EncodeToString(sum[:16])
	}
	return "part-" + id
}

type mimeWriter struct {
	bytes.Buffer
	common encodedLines
}

func (w *mimeWriter) write(texts ...string) {
	for _, text := range texts {
		_, _ = w.WriteString(text)
	}
}

// token writes a header on one line, because mail servers compare its value literally or sign it (DKIM).
// A line may have 998 characters (RFC 5322 2.1.1).
func (w *mimeWriter) token(name, value string) { w.write(name, ": ", value, "\r\n") }

// folded writes a header with a line break before each word that would make its line too long,
// except the first: some DKIM signers fail on an empty first line, and some readers show a blank.
func (w *mimeWriter) folded(name, value string) {
	const width = 72
	w.write(name, ":")
	used := len(name) + 1
	all := strings.Split(value, " ")
	if used+1+len(all[0]) > maxEncodedLine {
		all = append(splitEncodedWord(all[0]), all[1:]...)
	}
	for i, word := range all {
		if used += 1 + len(word); used > width && i > 0 {
			w.write("\r\n")
			used = 1 + len(word)
		}
		w.write(" ", word)
	}
	w.write("\r\n")
}

func (w *mimeWriter) part(mediaType, text string) {
	w.write("Content-Transfer-Encoding: quoted-printable\r\nContent-Type: ", mediaType, "; charset=UTF-8\r\n\r\n")
	w.common.encode(&w.Buffer, text)
}
