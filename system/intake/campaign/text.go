package campaign

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"mailproof/internal/textfile"
)

const bom = "\ufeff"

// input repeats the first error of its reader. A look ahead would otherwise use it up,
// and a list that broke off would seem complete.
type input struct {
	r   io.Reader
	err error
}

func (in *input) Read(p []byte) (n int, err error) {
	if in.err == nil {
		n, in.err = in.r.Read(p)
	}
	return n, in.err
}

func (in *input) broken() bool { return in.err != nil && !errors.Is(in.err, io.EOF) }

// text is a list in UTF-8.
type text struct {
	*bufio.Reader
	in     *input
	scan   *bufio.Scanner
	number int // of the last line that was read
}

// openText decodes r: see [textfile.Strict].
func openText(r io.Reader, encoding string) (*text, error) {
	raw := bufio.NewReader(&input{r: r})
	start, _ := raw.Peek(5) // input repeats the error
	if err := refuseOtherFormats(string(start)); err != nil {
		return nil, err
	}
	decoded, err := textfile.Strict(raw, encoding)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	t := &text{in: &input{r: decoded}}
	t.Reader = bufio.NewReader(t.in)
	t.scan = bufio.NewScanner(t.Reader)
	t.scan.Buffer(make([]byte, 0, 4096), maxLine)
	t.scan.Split(t.splitLines)
	return t, nil
}

func refuseOtherFormats(start string) error {
	const saveAs = `open it, save or download the sheet as "CSV UTF-8", and send that file`
	for magic, advice := range map[string]string{
		"PK\x03\x04":       "a spreadsheet (.xlsx, .ods, .numbers) or a ZIP archive: " + saveAs,
		"\xd0\xcf\x11\xe0": "a spreadsheet (.xls): " + saveAs,
		"<?xml":            "XML: " + saveAs,
		"\x1f\x8b":         "compressed with gzip: unpack it first",
		"%PDF-":            "a PDF document: export the list as CSV",
		`{\rtf`:            "a document with formatting (.rtf): save it as plain text",
	} {
		if strings.HasPrefix(start, magic) {
			return fmt.Errorf("%w: the list is %s", ErrInvalid, advice)
		}
	}
	return nil
}

// encodingError returns the line that is no text, or nil if the reading has not come to one.
func (t *text) encodingError() error {
	bad, ok := errors.AsType[*textfile.EncodingError](t.in.err)
	if !ok {
		return nil
	}
	return lastLine{&LineError{Line: bad.Line, Reason: bad.Advice() + " (over HTTP: encoding)"}}
}

// splitLines ends a line at LF, CRLF or CR. It drops a line that an error cut off: half
// an address may be somebody else's.
func (t *text) splitLines(data []byte, atEOF bool) (int, []byte, error) {
	i := bytes.IndexAny(data, "\r\n")
	switch {
	case i < 0 && atEOF && len(data) > 0 && !t.in.broken():
		return len(data), data, nil
	case i < 0, data[i] == '\r' && i == len(data)-1 && !atEOF:
		return 0, nil, nil
	case bytes.HasPrefix(data[i:], []byte("\r\n")):
		return i + 2, data[:i], nil
	}
	return i + 1, data[:i], nil
}

// line returns the next line, or why there is none: io.EOF, a [lastLine] or [ErrBody].
func (t *text) line() (string, error) {
	if t.scan.Scan() {
		t.number++
		// Files that were joined have a byte order mark in the middle; old DOS programs end with Ctrl-Z.
		return strings.TrimSuffix(strings.TrimPrefix(t.scan.Text(), bom), "\x1a"), nil
	}
	switch err := t.scan.Err(); {
	case err == nil:
		return "", io.EOF
	case errors.Is(err, bufio.ErrTooLong):
		return "", tooLong(t.number + 1)
	case t.encodingError() != nil:
		return "", t.encodingError()
	default:
		return "", brokeOff(t.number, err)
	}
}

func tooLong(line int) error {
	return lastLine{&LineError{Line: line, Reason: fmt.Sprintf("longer than %d bytes", maxLine)}}
}

func brokeOff(line int, err error) error {
	return fmt.Errorf("%w after line %d: %w", ErrBody, line, err)
}

// ahead returns the next n characters that are no blanks, without reading them. Line ends count as
// characters, but not before the first.
func (t *text) ahead(n int) string {
	var out []byte
	for i := 0; len(out) < n; i++ {
		b, _ := t.Peek(i + 1) // input repeats the error
		if len(b) <= i {
			break
		}
		if c := b[i]; c > ' ' || len(out) > 0 && (c == '\n' || c == '\r') {
			out = append(out, c)
		}
	}
	return string(out)
}
