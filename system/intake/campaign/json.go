package campaign

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// parser reads one JSON object.
type parser func(raw string) (Line, error)

// jsonLines reads one object per line. Empty lines are passed over.
func jsonLines(t *text, parse parser) format {
	return func() (Line, error) {
		for {
			raw, err := t.line()
			if err != nil {
				return Line{}, err
			}
			if raw = trim(raw); raw == "" {
				continue
			}
			one, err := parse(raw)
			if err != nil {
				return one, &LineError{Line: t.number, Reason: err.Error()}
			}
			one.number = t.number
			return one, nil
		}
	}
}

func parse(raw string) (l Line, err error) {
	err = decodeOne(raw, &l)
	return l, err
}

func decodeOne(raw string, into any) error {
	dec := json.NewDecoder(strings.NewReader(raw))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON object on the line")
	}
	return nil
}

// values reads JSON that is not divided by lines: an array, or indented objects one after the other.
type values struct {
	text     *text
	dec      *json.Decoder
	parse    parser
	array    bool
	entry    int
	newlines int // that the decoder was given
	left     int // bytes that it may be given for this entry
}

var errEntryTooLong = errors.New("entry too long")

func jsonValues(t *text, parse parser, array bool) format {
	v := &values{text: t, parse: parse, array: array, left: maxLine}
	v.dec = json.NewDecoder(v)
	if array {
		_, _ = v.dec.Token() // the bracket, which the caller has seen
	}
	return v.next
}

// Read feeds the decoder, in small pieces so that line has little to count.
func (v *values) Read(p []byte) (int, error) {
	if v.left <= 0 {
		return 0, errEntryTooLong
	}
	n, err := v.text.Read(p[:min(len(p), 1024)])
	v.left -= n
	v.newlines += bytes.Count(p[:n], []byte{'\n'})
	return n, err
}

// line is where the decoder stands.
func (v *values) line() int {
	rest, _ := io.ReadAll(v.dec.Buffered()) // from memory
	return 1 + v.newlines - bytes.Count(rest, []byte{'\n'})
}

// nextLine is where the entry begins that the decoder could not read. How much of the separator it has consumed by
// then depends on the version of Go.
func (v *values) nextLine() int {
	rest, _ := io.ReadAll(v.dec.Buffered()) // from memory
	if entry := bytes.TrimLeft(rest, ", \t\r\n"); len(entry) > 0 {
		rest = entry
	}
	return 1 + v.newlines - bytes.Count(rest, []byte{'\n'})
}

func (v *values) next() (one Line, err error) {
	v.left = maxLine
	v.entry++
	if v.array && !v.dec.More() {
		return one, v.end()
	}
	var raw json.RawMessage
	if err := v.dec.Decode(&raw); err != nil {
		if errors.Is(err, io.EOF) && !v.array {
			return one, io.EOF
		}
		return one, v.failure(err)
	}
	if raw[0] == '"' {
		err = json.Unmarshal(raw, &one.To)
	} else {
		one, err = v.parse(string(raw))
	}
	one.number, one.entry = v.line()-bytes.Count(raw, []byte{'\n'}), v.entry
	if err != nil {
		return one, one.invalid(err)
	}
	return one, nil
}

func (v *values) end() error {
	if _, err := v.dec.Token(); err != nil {
		return v.failure(err)
	}
	if _, err := v.dec.Token(); !errors.Is(err, io.EOF) {
		return v.failure(errors.New("text after the end of the JSON array"))
	}
	return io.EOF
}

func (v *values) failure(err error) error {
	switch {
	case v.text.encodingError() != nil:
		return v.text.encodingError()
	case v.text.in.broken():
		return brokeOff(v.line()-1, v.text.in.err)
	case errors.Is(err, errEntryTooLong):
		return tooLong(v.line())
	case endsEarly(err):
		err = errors.New("the list ends in the middle of the JSON")
	}
	return lastLine{&LineError{Line: v.nextLine(), Reason: fmt.Sprintf("entry %d: %v", v.entry, err)}}
}

// endsEarly also knows the syntax error that encoding/json gives for an end between two entries.
func endsEarly(err error) bool {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return strings.Contains(syntax.Error(), "unexpected end")
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
