package wire

import (
	"bytes"
	"strconv"
)

const (
	maxDepth = 64
	// maxItems is how many elements of an array are kept.
	maxItems = 1 << 10
	maxBulk  = 1 << 32
)

// value is the beginning of a value of RESP2 or RESP3, the protocol of Redis.
type value struct {
	kind  byte
	text  []byte
	items []value
	null  bool
	found bool // it holds something other than null, zero and the empty string
}

func (v value) failed() bool { return v.kind == '-' || v.kind == '!' }

// item returns the text of an element, or "".
func (v value) item(i int) string {
	if i >= len(v.items) {
		return ""
	}
	return string(v.items[i].text)
}

// respReader reads one value.
type respReader struct {
	*session
	from  *pipe
	bytes int // that may still be kept
	items int // the same for elements
}

// line takes the bytes up to the next line break.
func (r *respReader) line() ([]byte, error) {
	for n := 1; n <= chunk; n++ {
		if _, err := r.from.in.Peek(n); err != nil {
			return nil, err
		}
		seen, _ := r.from.in.Peek(r.from.in.Buffered()) // it is in the buffer
		if end := bytes.IndexByte(seen, '\n'); end >= 0 {
			line, err := r.from.take(end+1, end+1)
			return bytes.TrimRight(line, "\r\n"), err
		}
		n = len(seen)
	}
	return nil, r.foreign()
}

// command reads a request, which may also be a line of words.
func (r *respReader) command() (value, error) {
	if first, err := r.from.in.Peek(1); err != nil || first[0] == '*' {
		return r.value(0)
	}
	line, err := r.line()
	var v value
	for _, word := range bytes.Fields(line) {
		v.items = append(v.items, value{text: word})
	}
	return v, err
}

func (r *respReader) value(depth int) (value, error) {
	line, err := r.line()
	if err != nil {
		return value{}, err
	}
	if len(line) == 0 || depth > maxDepth {
		return value{}, r.foreign()
	}
	v, text := value{kind: line[0]}, line[1:]
	switch v.kind {
	case '+', '-', ':', ',', '(', '#', '_':
		v.text = bytes.Clone(text[:min(len(text), r.bytes)])
		r.bytes -= len(v.text)
		v.null, v.found = v.kind == '_', len(text) > 0 && string(text) != "0" && string(text) != "f"
		return v, nil
	}
	size, err := strconv.Atoi(string(text))
	if err != nil || int64(size) > maxBulk {
		return v, r.foreign()
	}
	v.null = size < 0
	switch v.kind {
	case '$', '=', '!':
		return r.bulk(v, size)
	case '*', '~', '>':
		return r.array(v, size, depth)
	case '%':
		return r.array(v, 2*size, depth)
	case '|': // attributes, which stand before the value
		if _, err := r.array(v, 2*size, depth); err != nil {
			return v, err
		}
		return r.value(depth + 1)
	}
	return v, r.foreign()
}

func (r *respReader) bulk(v value, size int) (_ value, err error) {
	if v.null {
		return v, nil
	}
	if v.text, err = r.from.take(size+2, min(size, r.bytes)); err != nil {
		return v, err
	}
	r.bytes -= len(v.text)
	v.found = size > 0 && string(v.text) != "0"
	return v, nil
}

func (r *respReader) array(v value, size, depth int) (value, error) {
	for range size {
		keep := r.items > 0
		r.items--
		item, err := r.value(depth + 1)
		if err != nil {
			return v, err
		}
		if v.found = v.found || item.found; keep {
			v.items = append(v.items, item)
		}
	}
	return v, nil
}

// texts adds the strings of v to the data of a step.
func (s *session) texts(data []byte, values ...value) []byte {
	for _, v := range values {
		if len(v.text) > 0 {
			data = s.keep(s.keep(data, v.text), []byte{' '})
		}
		data = s.texts(data, v.items...)
	}
	return data
}
