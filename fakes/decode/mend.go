package decode

import (
	"bytes"
	"regexp"
	"slices"
)

var fieldLine = regexp.MustCompile(`^[!-9;-~]+[ \t]*:`)

// withoutPrefix removes what a file may have before an email: a byte order mark, the first line of an mbox.
func withoutPrefix(raw []byte) []byte {
	raw = bytes.TrimPrefix(raw, []byte("\uFEFF"))
	if bytes.HasPrefix(raw, []byte("From ")) && !fieldLine.Match(raw) {
		_, raw, _ = bytes.Cut(raw, []byte("\n"))
	}
	return raw
}

var binaryPart = regexp.MustCompile(`(?im)^Content-Transfer-Encoding:\s*binary`)

// withoutDoubleCR undoes a sendmail's adding a CR to lines that had one. A binary part may mean these bytes.
func withoutDoubleCR(raw []byte) []byte {
	if !bytes.Contains(raw, []byte("\r\r\n")) || binaryPart.Match(raw) {
		return raw
	}
	return bytes.ReplaceAll(raw, []byte("\r\r\n"), []byte("\r\n"))
}

// endHeader adds the empty line to a header that runs into the text, which enmime would drop.
func (r *reader) endHeader(part []byte) []byte {
	at, text, goesOn := 0, -1, false
	for line := range bytes.Lines(part) {
		if len(bytes.TrimRight(line, "\r\n")) == 0 || text == 0 {
			break
		}
		if fieldLine.Match(line) {
			text = -1 // what came before is a fold without its indent
		} else if text < 0 && !goesOn && (at == 0 || line[0] != ' ' && line[0] != '\t') {
			text = at
		}
		at, goesOn = at+len(line), bytes.HasSuffix(bytes.TrimSpace(line), []byte(";"))
	}
	if text < 0 {
		return part
	}
	r.problem("There is no empty line between a header and its text.")
	return slices.Concat(part[:text], []byte("\r\n"), part[text:])
}

// endHeadersOfParts does that for each part, once the boundaries are known. It reports whether the email changed.
func (r *reader) endHeadersOfParts() bool {
	var pieces [][]byte
	from, at, size, open := 0, 0, 0, false
	cut := func() {
		piece := r.raw[from:at]
		if open {
			piece = r.endHeader(piece)
		}
		pieces, size, from = append(pieces, piece), size+len(piece), at
	}
	for line := range bytes.Lines(r.raw) {
		name, dashes := bytes.CutPrefix(bytes.TrimRight(line, " \t\r\n"), []byte("--"))
		if !dashes || len(pieces) > 4*maxParts || !r.boundaries[string(name)] && !r.boundaries[string(bytes.TrimSuffix(name, []byte("--")))] {
			at += len(line)
			continue
		}
		cut()
		at, open = at+len(line), false
		cut()
		open = r.boundaries[string(name)]
	}
	cut()
	if size == len(r.raw) {
		return false
	}
	r.raw = slices.Concat(pieces...)
	return true
}
