package apptest

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net/mail"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
)

// Content is what tells emails with one subject apart, and whom an email is meant for.
type Content struct {
	// Text is a hash of the text parts. What a sender makes anew for each attempt is not in it:
	// headers, boundaries, and attachments, of which only the names count.
	Text string `json:"text"`
	// Shape is the same without numbers, codes and dates.
	Shape string `json:"shape"`
	// To are the addresses of the headers To and Cc, Named those in the text.
	To    []string `json:"to,omitempty"`
	Named []string `json:"named,omitempty"`
}

const (
	mostAddresses = 100 // of each kind in a Content
	mostNesting   = 10  // of MIME parts
)

var address = regexp.MustCompile(`[a-z0-9][a-z0-9._+-]*@[a-z0-9-]+(?:\.[a-z0-9-]+)+`)

// contentOf reads an email, of which the end may be missing.
func contentOf(raw []byte) Content {
	var c Content
	var text bytes.Buffer
	if m, err := mail.ReadMessage(bytes.NewReader(raw)); err == nil {
		c.To = addresses(strings.Join(slices.Concat(m.Header["To"], m.Header["Cc"]), " "))
		readText(&text, textproto.MIMEHeader(m.Header), m.Body, mostNesting)
	} else {
		text.Write(raw)
	}
	c.Text, c.Shape, c.Named = hash(text.String()), hash(shape(text.String())), addresses(text.String())
	return c
}

// readText takes as much as can be read.
func readText(into *bytes.Buffer, h textproto.MIMEHeader, body io.Reader, depth int) {
	kind, parameters, _ := mime.ParseMediaType(h.Get("Content-Type")) // without a type, it is text
	switch strings.ToLower(h.Get("Content-Transfer-Encoding")) {
	case "base64":
		body = base64.NewDecoder(base64.StdEncoding, body)
	case "quoted-printable":
		body = quotedprintable.NewReader(body)
	}
	switch {
	case strings.HasPrefix(kind, "multipart/") && depth > 0:
		parts := multipart.NewReader(body, parameters["boundary"])
		for part, err := parts.NextRawPart(); err == nil; part, err = parts.NextRawPart() {
			into.WriteString(part.FileName())
			readText(into, part.Header, part, depth-1)
		}
	case kind == "" || strings.HasPrefix(kind, "text/"):
		_, _ = into.ReadFrom(body)
	}
}

func addresses(text string) []string {
	found := address.FindAllString(strings.ToLower(text), mostAddresses)
	slices.Sort(found)
	return slices.Compact(found)
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
