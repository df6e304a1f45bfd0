package dialect

import (
	"bytes"
	"cmp"
	"mime"
	"mime/quotedprintable"
	"net/textproto"
	"slices"
	"strings"

	"mailproof/fakes/decode"
)

// Limits of a [rawTemplate]. What lies beyond them is copied as it is.
const (
	maxTemplateDepth = 30
	maxTemplateParts = 1000
)

// rawTemplate is an email that a client wrote, ready to be filled in for each recipient. Only the headers and bodies
// with a placeholder are encoded anew. All other bytes stay.
type rawTemplate struct {
	placeholder string // what each one begins with
	omitted     string // the name of a header

	pieces []func(*bytes.Buffer, filler)
	parts  int
}

func (t *rawTemplate) write(fill filler) []byte {
	var b bytes.Buffer
	for _, piece := range t.pieces {
		piece(&b, fill)
	}
	return b.Bytes()
}

func (t *rawTemplate) keep(text string) {
	t.pieces = append(t.pieces, func(b *bytes.Buffer, _ filler) { b.WriteString(text) })
}

// read adds an email, or one of its parts.
func (t *rawTemplate) read(entity string, depth int) {
	t.parts++
	if depth > maxTemplateDepth || t.parts > maxTemplateParts {
		t.keep(entity)
		return
	}
	fields, body := cutFields(entity)
	boundary := boundaryOf(fields)
	var kind, text string
	if boundary == "" {
		kind, text = bodyOf(entity)
	}
	isFilled := strings.Contains(text, t.placeholder)
	for _, field := range fields {
		name, value := splitField(field)
		describesBody := name == "Content-Type" || name == "Content-Transfer-Encoding"
		switch {
		case name == t.omitted, isFilled && describesBody:
		case !strings.HasPrefix(name, "Content-") && strings.Contains(decode.Header(value), t.placeholder):
			t.pieces = append(t.pieces, func(b *bytes.Buffer, fill filler) { writeFilledHeader(b, name, value, fill) })
		default:
			t.keep(field)
		}
	}
	switch {
	case isFilled:
		t.pieces = append(t.pieces, func(b *bytes.Buffer, fill filler) { writeFilledBody(b, kind, fill(text)) })
	case boundary != "":
		t.readParts(body, boundary, depth+1)
	default:
		t.keep(body)
	}
}

// readParts adds the body of a multipart.
func (t *rawTemplate) readParts(body, boundary string, depth int) {
	from, at := 0, 0
	inPart := false
	for line := range strings.Lines(body) {
		end, isMarked := strings.CutPrefix(strings.TrimRight(line, " \t\r\n"), "--"+boundary)
		isBoundary := isMarked && (end == "" || end == "--")
		if isBoundary && inPart {
			part := strings.TrimSuffix(strings.TrimSuffix(body[from:at], "\n"), "\r") // the line end belongs to the boundary
			t.read(part, depth)
			from += len(part)
		}
		at += len(line)
		if isBoundary {
			t.keep(body[from:at])
			from = at
			inPart = end == ""
		}
	}
	t.keep(body[from:])
}

// cutFields returns each header with its folds and its line end. The body begins with the empty line.
func cutFields(entity string) (fields []string, body string) {
	from, at := 0, 0
	for line := range strings.Lines(entity) {
		if strings.TrimRight(line, "\r\n") == "" {
			break
		}
		at += len(line)
		isFolded := strings.HasPrefix(entity[at:], " ") || strings.HasPrefix(entity[at:], "\t")
		if !isFolded {
			fields = append(fields, entity[from:at])
			from = at
		}
	}
	return fields, entity[from:]
}

var unfold = strings.NewReplacer("\r", "", "\n", "")

func splitField(field string) (name, value string) {
	name, value, _ = strings.Cut(field, ":")
	return textproto.CanonicalMIMEHeaderKey(name), strings.TrimSpace(unfold.Replace(value))
}

// boundaryOf is "" unless the fields are those of a multipart.
func boundaryOf(fields []string) string {
	for _, field := range fields {
		if name, value := splitField(field); name == "Content-Type" {
			_, params, _ := mime.ParseMediaType(value) // a broken one has no boundary
			return params["boundary"]
		}
	}
	return ""
}

// bodyOf returns the decoded text of a part, and none for an attachment.
func bodyOf(entity string) (kind, text string) {
	part := decode.Email([]byte(entity))
	if len(part.Attachments) > 0 || len(part.Parts) > 0 {
		return "", ""
	}
	kind = "text/plain"
	if part.HasHTML {
		kind = "text/html"
	}
	return kind, cmp.Or(part.HTML, part.Text)
}

var addressHeaders = []string{"From", "Sender", "To", "Cc", "Bcc", "Reply-To"}

func writeFilledHeader(b *bytes.Buffer, name, value string, fill filler) {
	if !slices.Contains(addressHeaders, name) {
		writeHeader(b, name, encodeWords(fill(decode.Header(value))))
		return
	}
	list := splitAddresses(value) // first, because a value may have a comma
	for i, address := range list {
		list[i] = fill(decode.Header(address))
	}
	writeHeader(b, name, formatAddresses(list))
}

// writeFilledBody ends the header, and writes the text. Writing into a buffer does not fail.
func writeFilledBody(b *bytes.Buffer, kind, text string) {
	writeHeader(b, "Content-Type", kind+"; charset=utf-8")
	writeHeader(b, "Content-Transfer-Encoding", "quoted-printable")
	b.WriteString("\r\n")
	q := quotedprintable.NewWriter(b)
	_, _ = q.Write([]byte(text))
	_ = q.Close()
}
