package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// EncodingError is the first line that is not text in the encoding in which it was read.
type EncodingError struct {
	Line   int  // from 1
	IsUTF8 bool // although another encoding was named
}

// Advice is the error without its line.
func (e *EncodingError) Advice() string {
	if e.IsUTF8 {
		return "this is UTF-8, which the named encoding would garble: leave out --encoding"
	}
	return "not UTF-8: save the list as UTF-8, or name its encoding with --encoding"
}

func (e *EncodingError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Advice()) }

// Strict returns a list as UTF-8. Its encoding is that of its byte-order mark, else the named one, else UTF-8.
// The reader returns what comes before the first invalid byte or NUL, and then an [EncodingError].
// It does the same at the first letter beyond ASCII of a list that is UTF-8, if another encoding is named.
func Strict(r io.Reader, named string) (io.Reader, error) {
	var decoder transform.Transformer = transform.Nop
	if named != "" {
		enc, err := htmlindex.Get(named)
		if err != nil {
			return nil, fmt.Errorf("unknown encoding %q, use a name such as utf-8, windows-1252 or macintosh", named)
		}
		if enc != unicode.UTF8 { // whose decoder would replace what is invalid
			decoder = enc.NewDecoder()
			r = newUTF8Guard(r)
		}
	}
	v := &validator{}
	return &strictReader{text: transform.NewReader(transform.NewReader(r, &markDecoder{unmarked: decoder}), v), validator: v}, nil
}

// strictReader gives [errUTF8] its line.
type strictReader struct {
	text      io.Reader
	validator *validator
}

func (s *strictReader) Read(p []byte) (int, error) {
	n, err := s.text.Read(p)
	if errors.Is(err, errUTF8) {
		err = &EncodingError{Line: s.validator.lineEnds + 1, IsUTF8: true}
	}
	return n, err
}

// markDecoder is [unicode.BOMOverride] with UTF-32, whose mark that takes for the one of UTF-16.
type markDecoder struct {
	transform.NopResetter
	unmarked, chosen transform.Transformer
}

func (d *markDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	const littleEndian, bigEndian = "\xff\xfe\x00\x00", "\x00\x00\xfe\xff"
	switch {
	case d.chosen != nil:
	case len(src) < len(bigEndian) && !atEOF:
		return 0, 0, transform.ErrShortSrc
	case bytes.HasPrefix(src, []byte(littleEndian)), bytes.HasPrefix(src, []byte(bigEndian)):
		d.chosen = utf32.UTF32(utf32.LittleEndian, utf32.UseBOM).NewDecoder()
	default:
		d.chosen = unicode.BOMOverride(d.unmarked)
	}
	return d.chosen.Transform(dst, src, atEOF)
}

// validator copies UTF-8, and counts the lines. It refuses NUL, because UTF-16 without a mark is often valid UTF-8.
type validator struct {
	transform.NopResetter
	lineEnds int
	previous byte
}

func (v *validator) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	text, _, hasNUL := bytes.Cut(src, []byte{0})
	nDst, nSrc, err = encoding.UTF8Validator.Transform(dst, text, atEOF || hasNUL)
	for _, c := range text[:nSrc] {
		isBareLF := c == '\n' && v.previous != '\r'
		if c == '\r' || isBareLF {
			v.lineEnds++
		}
		v.previous = c
	}
	reachedNUL := err == nil && hasNUL
	if reachedNUL || errors.Is(err, encoding.ErrInvalidUTF8) {
		err = &EncodingError{Line: v.lineEnds + 1}
	}
	return nDst, nSrc, err
}
