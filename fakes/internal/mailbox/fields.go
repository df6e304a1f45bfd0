package mailbox

import (
	"bufio"
	"bytes"
	"net/textproto"
	"strings"

	"github.com/jhillyerd/enmime/v2"
)

// maxHeader is how much of a message is read for its header.
const maxHeader = 256 << 10

// ReadFields returns the header of a message or a part, unfolded but not decoded. It skips what is no field.
func ReadFields(raw []byte) textproto.MIMEHeader {
	raw = bytes.TrimLeft(raw, " \t") // the first line continues none
	r := bufio.NewReaderSize(bytes.NewReader(raw[:min(len(raw), maxHeader)]), 512)
	fields, err := enmime.ReadHeader(r, ignoreErrors{})
	if err != nil || fields == nil {
		return textproto.MIMEHeader{}
	}
	return fields
}

type ignoreErrors struct{}

func (ignoreErrors) AddError(string, string, ...any)   {}
func (ignoreErrors) AddWarning(string, string, ...any) {}

// listedNames are the fields that a [Header] is made from.
var listedNames = [...]string{"From", "To", "Cc", "Bcc", "Reply-To", "Subject", "Message-Id", "Return-Path", "X-Tags"}

// listedFields has the first value of each of listedNames.
type listedFields [len(listedNames)]string

func (f *listedFields) Get(name string) string {
	for i, listed := range &listedNames {
		if name == listed {
			return f[i]
		}
	}
	panic("not among listedNames: " + name)
}

// readListed gives what [ReadFields] would. A search reads the header of every new message, so it copies no
// other field of a well-formed one.
func readListed(raw []byte) *listedFields {
	f := &listedFields{}
	if !f.scan(raw[:min(len(raw), maxHeader)]) {
		all := ReadFields(raw)
		for i, name := range &listedNames {
			f[i] = all.Get(name)
		}
	}
	return f
}

// scan reports whether the header is well-formed.
func (f *listedFields) scan(raw []byte) bool {
	var seen [len(listedNames)]bool
	for {
		field, rest, ok := cutField(raw)
		if !ok || len(field) == 0 {
			return ok
		}
		name, value, ok := bytes.Cut(field, []byte(":"))
		if !ok || !consistsOf(name, "-_") {
			return false
		}
		for i, listed := range &listedNames {
			if len(name) == len(listed) && !seen[i] && strings.EqualFold(string(name), listed) {
				f[i], seen[i] = unfold(value), true
			}
		}
		raw = rest
	}
}

// cutField returns the first line with those that continue it. Each must end with CRLF.
func cutField(raw []byte) (field, rest []byte, ok bool) {
	for end := 0; ; {
		n := bytes.IndexByte(raw[end:], '\n')
		if n < 1 || bytes.IndexByte(raw[end:end+n], '\r') != n-1 {
			return nil, nil, false
		}
		end += n + 1
		continued := end > 2 && end < len(raw) && (raw[end] == ' ' || raw[end] == '\t')
		if !continued {
			return raw[:end-2], raw[end:], true
		}
	}
}

func unfold(value []byte) string {
	if bytes.IndexByte(value, '\n') >= 0 {
		lines := bytes.Split(value, []byte("\r\n"))
		for i, line := range lines {
			lines[i] = bytes.Trim(line, " \t")
		}
		value = bytes.Join(lines, []byte(" "))
	}
	return string(bytes.Trim(value, " \t"))
}

// consistsOf reports whether text is not empty, and has only ASCII letters, digits and the others.
func consistsOf[T string | []byte](text T, others string) bool {
	for i := range len(text) {
		c := text[i]
		isLetter, isDigit := 'a' <= c|0x20 && c|0x20 <= 'z', '0' <= c && c <= '9'
		if !isLetter && !isDigit && strings.IndexByte(others, c) < 0 {
			return false
		}
	}
	return len(text) > 0
}
