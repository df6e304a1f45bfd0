package render

import (
	"bytes"
	"mime/quotedprintable"
	"strings"
)

// encodedLines has the quoted-printable form of the lines that all emails of a template have in common.
// A line's form does not depend on the lines before it.
type encodedLines map[string]string

// add encodes each line of a file that has no action. A line that is never rendered does no harm.
func (known encodedLines) add(source string) {
	for line := range strings.Lines(source) {
		if strings.HasSuffix(line, "\n") && !strings.Contains(line, "{{") {
			var encoded bytes.Buffer
			encodedLines(nil).encode(&encoded, line)
			known[line] = encoded.String()
		}
	}
}

// encode writes what package quotedprintable does for the text.
func (known encodedLines) encode(out *bytes.Buffer, text string) {
	if strings.Contains(text, "\r") { // after it, the encoder may take a later "\n" for part of the same line end
		known = nil
	}
	encoder := quotedprintable.NewWriter(out) // it holds nothing back at the end of a line
	for line := range strings.Lines(text) {
		if encoded, ok := known[line]; ok {
			out.WriteString(encoded)
		} else {
			_, _ = encoder.Write([]byte(line)) // a buffer cannot fail
		}
	}
	_ = encoder.Close()
}
