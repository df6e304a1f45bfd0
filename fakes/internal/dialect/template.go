package dialect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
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

// lookUp finds a value by a path such as order.id.
func (v variables) lookUp(path string) (string, bool) {
	var value any = map[string]any(v)
	for name := range strings.SplitSeq(path, ".") {
		inner, _ := value.(map[string]any)
		if value = inner[name]; value == nil {
			return "", false
		}
	}
	return fmt.Sprint(value), true
}

var handlebars = regexp.MustCompile(`\{\{\{?\s*([\w.-]+)\s*\}?\}\}`)

// fill replaces each match of pattern in the subject and the texts by the variable that its group names.
// Unknown names, conditions and loops stay as they are.
func (r *request) fill(m *Message, pattern *regexp.Regexp, v variables) {
	for _, text := range []*string{&m.Subject, &m.Text, &m.HTML} {
		if len(v) == 0 || !r.room.take(len(*text)) {
			return
		}
		*text = pattern.ReplaceAllStringFunc(*text, func(match string) string {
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

// substitute replaces each name of v in the subject and the texts by its value, longer names first.
func (r *request) substitute(m *Message, v variables) {
	var pairs []string
	for _, name := range slices.SortedFunc(maps.Keys(v), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) }) {
		if name != "" && v[name] != nil {
			pairs = append(pairs, name, fmt.Sprint(v[name]))
		}
	}
	if len(pairs) == 0 || r.room < 0 {
		return
	}
	replacer := strings.NewReplacer(pairs...)
	for _, text := range []*string{&m.Subject, &m.Text, &m.HTML} {
		if _, err := replacer.WriteString(&r.room, *text); err == nil { // measured before it is made
			*text = replacer.Replace(*text)
		}
	}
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

// takeCopy counts the headers and the data that m has copied from its request.
func (left *room) takeCopy(m *Message) bool { return left.take(100 * (len(m.Headers) + len(m.data))) }

// headers reads the variables as names and values of headers.
func (v variables) headers() []header {
	var list []header
	for _, name := range slices.Sorted(maps.Keys(v)) {
		list = append(list, header{name, fmt.Sprint(v[name])})
	}
	return list
}
