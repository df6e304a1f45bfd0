package smtp

import (
	"bytes"
	"strings"

	"mailproof/fakes/decode"
)

// headLimit is how much of an email is searched for headers.
const headLimit = 64 << 10

// values of one header field, in their order.
type values []string

func (v values) first() string {
	if len(v) == 0 {
		return ""
	}
	return v[0]
}

// headers returns the values of all header fields of each name, unfolded and
// decoded (RFC 2047 where it applies), in one pass.
func headers(head []byte, names ...string) []values {
	out := make([]values, len(names))
	for len(head) > 0 {
		field, rest := cutField(head)
		if field == nil {
			break
		}
		head = rest
		name, value, ok := bytes.Cut(field, colon)
		if !ok || blank(field[0]) {
			continue // no field, or the continuation of none
		}
		name = bytes.TrimSpace(name)
		for i, want := range names {
			if len(name) == len(want) && strings.EqualFold(string(name), want) {
				out[i] = append(out[i], decode.Header(unfold(value)))
			}
		}
	}
	return out
}

// cutField cuts the first field with the lines that continue it; nil is the end
// of the header section.
func cutField(head []byte) (field, rest []byte) {
	end := 0
	for {
		line, _, ended := bytes.Cut(head[end:], newline)
		if end == 0 && len(bytes.TrimRight(line, "\r")) == 0 {
			return nil, nil
		}
		end += len(line)
		if ended {
			end++
		}
		if end == len(head) || !blank(head[end]) {
			return head[:end], head[end:]
		}
	}
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

// unfold takes out the line ends and keeps the white space after them (RFC 5322
// 2.2.3), and then trims: a value may begin with a fold, as go-mail and Python
// write a long first word, and the white space around a value is no part of it.
func unfold(value []byte) string {
	var b strings.Builder
	for line := range bytes.SplitSeq(value, newline) {
		b.Write(bytes.TrimRight(line, "\r"))
	}
	return strings.TrimSpace(b.String())
}

var newline, colon = []byte{'\n'}, []byte{':'}
