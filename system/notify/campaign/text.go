package campaign

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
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

// text is a list in UTF-8 or, if not known, in the bytes that it came in.
type text struct {
	*bufio.Reader
	in     *input
	known  bool // the encoding was named, or the list has shown it
	scan   *bufio.Scanner
	number int // of the last line that was read
}

func encodingNamed(name string) (encoding.Encoding, error) {
	enc, err := htmlindex.Get(name)
	if err != nil {
		return nil, fmt.Errorf("%w: unknown encoding %q, use a name such as utf-8, windows-1250 or macintosh", ErrInvalid, name)
	}
	return enc, nil
}

// openText decodes r. A byte order mark counts for more than the encoding that was named.
func openText(r io.Reader, named string) (*text, error) {
	t := &text{in: &input{r: r}, known: true}
	t.Reader = bufio.NewReader(t.in)
	peeked, _ := t.Peek(5) // input repeats the error
	start := string(peeked)
	if err := refuseOtherFormats(start); err != nil {
		return nil, err
	}
	enc := wideEncoding(start)
	if enc == nil && !strings.HasPrefix(start, "{") && !strings.HasPrefix(start, bom) { // JSON lines may come slowly
		peeked, _ = t.Peek(t.Size())
		enc = utf16Around(peeked)
	}
	switch {
	case strings.HasPrefix(start, bom):
		_, _ = t.Discard(len(bom)) // it is in the buffer
	case enc == nil && named != "":
		var err error
		if enc, err = encodingNamed(named); err != nil {
			return nil, err
		}
	case enc == nil:
		t.known = false
	}
	if enc != nil && enc != unicode.UTF8 {
		t.Reader = bufio.NewReader(enc.NewDecoder().Reader(t.Reader))
	}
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

// wideEncoding knows UTF-16 and UTF-32 by the byte order mark, and UTF-16 also by a first character in ASCII.
func wideEncoding(start string) encoding.Encoding {
	switch {
	case len(start) < 2:
		return nil
	case strings.HasPrefix(start, "\xff\xfe\x00\x00"), strings.HasPrefix(start, "\x00\x00\xfe\xff"):
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)
	case start[:2] == "\xff\xfe", start[0] != 0 && start[1] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case start[:2] == "\xfe\xff", start[0] == 0 && start[1] != 0:
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	}
	return nil
}

// utf16Around knows UTF-16 by the @ of an address, if the list begins with a name in another script.
func utf16Around(start []byte) encoding.Encoding {
	switch zero := bytes.Index(start, []byte("\x00@\x00")); {
	case zero < 0:
		return nil
	case zero%2 == 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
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

// notWestern is what other encodings look like when they are read as windows-1252: words
// without ASCII (Cyrillic, Greek, Asian), and capitals or signs within a word (Central European, Macintosh, DOS).
var notWestern = regexp.MustCompile(`[À-ÿ]{3}|\p{Ll}[À-ÖØ-ÞŠŒŽ]|\pL[À-ÖØ-ÞŠŒŽ]\p{Ll}|\pL[¡-¬¯-³µ¶¸¹»-¿‚ƒ„†‡ˆ‰‹”›˜]\pL|[šžŸ\x{80}-\x{9f}\x{fffd}]`)

// western reads s as windows-1252, which is Excel's "CSV" in Western Europe and America.
func western(s string) (decoded string, plausible bool) {
	decoded, err := charmap.Windows1252.NewDecoder().String(s)
	return decoded, err == nil && !notWestern.MatchString(decoded)
}
