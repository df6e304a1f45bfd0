package dialect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
)

// maxExpanded bounds the emails of one request together: a small request can ask for a large text a thousand times.
const maxExpanded = 256 << 20

// variables are the data of a template. Numbers stay as they were written.
type variables map[string]any

func (v *variables) UnmarshalJSON(b []byte) error {
	if string(bytes.Join(bytes.Fields(b), nil)) == "[]" { // how PHP writes an empty object
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.UseNumber()
	return dec.Decode((*map[string]any)(v))
}

// readVariables reads a field that holds a JSON object as text, or nothing.
func (r *request) readVariables(field, text string) (variables, *failure) {
	var v variables
	if text != "" && r.readJSON([]byte(text), &v) != nil {
		return nil, r.invalid("%s is not a valid JSON object", field)
	}
	return v, nil
}

// over returns the defaults, replaced by v where it has a value.
func (v variables) over(defaults variables) variables {
	all := variables{}
	maps.Copy(all, defaults)
	maps.Copy(all, v)
	return all
}

// String is the data as JSON with sorted names, so that the same data is the same text.
func (v variables) String() string {
	if len(v) == 0 {
		return ""
	}
	return string(asJSON(0, map[string]any(v)).Body)
}

// areStrings reports whether each value is a string, or null.
func (v variables) areStrings() bool {
	for _, value := range v {
		if _, ok := value.(string); !ok && value != nil {
			return false
		}
	}
	return true
}

// size counts the bytes of the names, and of the values that are strings.
func (v variables) size() (n int) {
	for name, value := range v {
		text, _ := value.(string)
		n += len(name) + len(text)
	}
	return n
}

// lookUp finds a value by its name, or by a path such as order.id.
func (v variables) lookUp(path string) (string, bool) {
	if value := v[path]; value != nil {
		return fmt.Sprint(value), true
	}
	var value any = map[string]any(v)
	for name := range strings.SplitSeq(path, ".") {
		inner, _ := value.(map[string]any)
		if value = inner[name]; value == nil {
			return "", false
		}
	}
	return fmt.Sprint(value), true
}

// filler returns a text with one recipient's values in place of its placeholders.
type filler func(text string) string

var handlebars = regexp.MustCompile(`\{\{\{?\s*([\w.-]+)\s*\}?\}\}`)

// byPattern replaces each match of pattern by the variable that its group names.
// Unknown names, conditions and loops stay as they are.
func (r *request) byPattern(pattern *regexp.Regexp, v variables) filler {
	return func(text string) string {
		if len(v) == 0 || !r.room.take(len(text)) {
			return text
		}
		return pattern.ReplaceAllStringFunc(text, func(match string) string {
			if r.room < 0 {
				return ""
			}
			value, ok := v.lookUp(pattern.FindStringSubmatch(match)[1])
			if !ok || !r.room.take(len(value)) {
				return match
			}
			return value
		})
	}
}

// byName replaces each name of v by its value, longer names first.
func (r *request) byName(v variables) filler {
	var pairs []string
	for _, name := range slices.SortedFunc(maps.Keys(v), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) }) {
		if name != "" && v[name] != nil {
			pairs = append(pairs, name, fmt.Sprint(v[name]))
		}
	}
	replacer := strings.NewReplacer(pairs...)
	return func(text string) string {
		if len(pairs) == 0 || r.room < 0 {
			return text
		}
		if _, err := replacer.WriteString(&r.room, text); err != nil { // measured before it is made
			return text
		}
		return replacer.Replace(text)
	}
}

// content fills in the subject and the texts.
func (fill filler) content(m *Message) {
	for _, text := range []*string{&m.Subject, &m.Text, &m.HTML} {
		*text = fill(*text)
	}
}

// headers returns a filled copy.
func (fill filler) headers(common textproto.MIMEHeader) textproto.MIMEHeader {
	own := textproto.MIMEHeader{}
	for name, values := range common {
		for _, value := range values {
			own[name] = append(own[name], fill(value))
		}
	}
	return own
}

// data returns a copy of a JSON value with each string filled in.
func (fill filler) data(value any) any {
	switch value := value.(type) {
	case string:
		return fill(value)
	case []any:
		own := make([]any, len(value))
		for i, item := range value {
			own[i] = fill.data(item)
		}
		return own
	case map[string]any:
		own := make(map[string]any, len(value))
		for name, item := range value {
			own[name] = fill.data(item)
		}
		return own
	}
	return value
}

// room is the bytes that the emails of a request may still take. Below zero the request is refused.
type room int

func (left *room) Write(p []byte) (int, error) { return left.WriteString(string(p)) }

func (left *room) WriteString(s string) (int, error) {
	if !left.take(len(s)) {
		return 0, errors.New("no room")
	}
	return len(s), nil
}

func (left *room) take(n int) bool {
	*left -= room(n)
	return *left >= 0
}

// takeCopy counts the headers, the reply addresses and the data that m has copied from its request.
func (left *room) takeCopy(m *Message) bool {
	return left.take(100 * (len(m.Headers) + len(m.ReplyTo) + len(m.data)))
}

// headers reads the variables as names and values of headers.
func (v variables) headers() []header {
	var list []header
	for _, name := range slices.Sorted(maps.Keys(v)) {
		list = append(list, header{name, fmt.Sprint(v[name])})
	}
	return list
}
