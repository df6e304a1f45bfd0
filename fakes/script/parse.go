package script

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"mailproof/internal/jsonc"
	"mailproof/internal/textfile"
)

// ParseRules reads rules as JSON: one rule, a list of rules, or an object with
// a list under "rules". Unknown fields are errors: a mistyped match would
// otherwise match everything. The rules are not validated yet; adding them to
// an engine does that.
func ParseRules(data []byte) ([]Rule, error) {
	f, err := ParseFile(data)
	if err != nil {
		return nil, fmt.Errorf("rules: %w", err)
	}
	return f.Rules, nil
}

// File is the rules of a text, and where each stands in it.
type File struct {
	Rules []Rule

	text   []byte
	places []map[string]int // for each rule: the offset of each field ("action.kind"), and of the rule ("")
}

// ParseFile is [ParseRules] for callers that want to name the line of a rule that an engine refuses.
// Both accept UTF-16, comments, a comma after the last element, and numbers in quotes. Each error
// names its line.
func ParseFile(data []byte) (File, error) {
	f := File{text: jsonc.Strict(textfile.Decode(data))}
	if len(bytes.TrimSpace(f.text)) == 0 {
		return File{}, errors.New("no rules: the input is empty")
	}
	if at, cause := syntaxMistake(f.text); cause != "" {
		return File{}, f.errorAt(at, "%s", cause)
	}
	if err := f.readAll(jsonc.Root(f.text)); err != nil {
		return File{}, err
	}
	return f, nil
}

// Locate returns the error of an engine about one of the rules with its line; nil for any other error.
func (f File) Locate(err error) error {
	wrong, ok := errors.AsType[*RuleError](err)
	if !ok || wrong.N > len(f.places) {
		return nil
	}
	places := f.places[wrong.N-1]
	field, _, _ := strings.Cut(wrong.Err.Error(), " ") // the errors of Validate begin with their field
	at, ok := places[strings.TrimSuffix(field, ":")]
	if !ok {
		at = places[""]
	}
	return f.errorAt(at, "%w", wrong)
}

func (f File) errorAt(offset int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w", lineAt(f.text, offset), fmt.Errorf(format, args...))
}

func (f *File) readAll(top jsonc.Value) error {
	if top.Kind() == jsontext.KindBeginArray {
		return f.readList(top)
	}
	members := slices.Collect(top.Members())
	i := slices.IndexFunc(members, func(m jsonc.Value) bool { return strings.EqualFold(m.Name, "rules") })
	switch {
	case i < 0:
		return f.readRule(top)
	case len(members) > 1:
		other := members[max(0, 1-i)]
		return f.errorAt(other.Offset, "%q cannot be combined with \"rules\"", other.Name)
	case members[0].Kind() == jsontext.KindNull:
		return nil
	case members[0].Kind() != jsontext.KindBeginArray:
		return f.errorAt(members[0].Offset, "\"rules\" must be a list in [ ], not %s", excerpt(members[0]))
	}
	return f.readList(members[0])
}

func (f *File) readList(list jsonc.Value) error {
	f.Rules = []Rule{}
	for v := range list.Members() {
		if err := f.readRule(v); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) readRule(v jsonc.Value) error {
	var r Rule
	places := map[string]int{"": v.Offset}
	if err := f.readObject(v, "", reflect.ValueOf(&r).Elem(), places); err != nil {
		return err
	}
	f.Rules, f.places = append(f.Rules, tidy(r)), append(f.places, places)
	return nil
}

// tidy removes the capitals and spaces with which a rule would be refused, or would never match.
func tidy(r Rule) Rule {
	r.Action.Kind = Kind(strings.ToLower(strings.TrimSpace(string(r.Action.Kind))))
	r.Action.Stage = Stage(strings.ToLower(strings.TrimSpace(string(r.Action.Stage))))
	for _, pattern := range []*string{&r.Match.Recipient, &r.Match.Sender, &r.Match.Client, &r.Match.Key, &r.Match.MessageID} {
		*pattern = cmp.Or(strings.TrimSpace(*pattern), *pattern) // an empty one would match everything
	}
	return r
}

// readObject fills a Rule (path ""), its Match or its Action.
func (f *File) readObject(v jsonc.Value, path string, into reflect.Value, places map[string]int) error {
	what := "a rule"
	if path != "" {
		what = fmt.Sprintf("%q", path)
	}
	if v.Kind() != jsontext.KindBeginObject {
		return f.errorAt(v.Offset, "%s must be an object in { }, not %s", what, excerpt(v))
	}
	names := fieldNames(into.Type())
	for m := range v.Members() {
		name := strings.ToLower(m.Name)
		i := slices.Index(names, name)
		if i < 0 {
			return f.errorAt(m.Offset, "unknown field %q in %s; %s", m.Name, what, whereItBelongs(name, names))
		}
		name = strings.TrimPrefix(path+"."+name, ".")
		if first, twice := places[name]; twice {
			return f.errorAt(m.Offset, "%s appears twice in this rule, first on line %d", name, lineAt(f.text, first))
		}
		places[name] = m.Offset
		if err := f.readField(m, name, into.Field(i), places); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) readField(v jsonc.Value, path string, into reflect.Value, places map[string]int) error {
	if v.Kind() == jsontext.KindNull {
		return nil
	}
	if path == "match" || path == "action" {
		return f.readObject(v, path, into, places)
	}
	target := into.Addr().Interface()
	var quoted string
	switch {
	case json.Unmarshal(bytes.TrimSuffix(v.Text, []byte(".0")), target) == nil: // also 451.0
	case json.Unmarshal(v.Text, &quoted) == nil && quoted != "null" && json.Unmarshal([]byte(quoted), target) == nil: // "451"
	case v.Kind() == jsontext.KindString && json.Unmarshal(fmt.Appendf(nil, "[%s]", v.Text), target) == nil: // a list of one
	default:
		return f.errorAt(v.Offset, "%s must be %s, not %s", path, wanted(target), excerpt(v))
	}
	return nil
}

// wanted says what a field takes.
func wanted(target any) string {
	switch target.(type) {
	case *int, *int64:
		return "a whole number"
	case **float64:
		return "a number from 0 to 1, such as 0.25"
	case *Duration:
		return `a duration with its unit, such as "1.5s" or "2m"`
	case *Range:
		return `a number from 1, or a range such as "1-3" or "2-"`
	case *[]string:
		return `a list of texts, such as ["AUTH"]`
	case *map[string]string:
		return `names with a pattern each, such as {"Subject": "Your ticket*"}`
	}
	return "one text in double quotes"
}

// fieldNames returns the JSON name of each field of a struct.
func fieldNames(t reflect.Type) []string {
	names := make([]string, t.NumField())
	for i := range names {
		names[i], _, _ = strings.Cut(t.Field(i).Tag.Get("json"), ",")
	}
	return names
}

func whereItBelongs(name string, known []string) string {
	switch {
	case slices.Contains(fieldNames(reflect.TypeFor[Match]()), name):
		return `it belongs in "match"`
	case slices.Contains(fieldNames(reflect.TypeFor[Action]()), name):
		return `it belongs in "action"`
	case slices.Contains(fieldNames(reflect.TypeFor[Rule]()), name):
		return "it belongs one level up, in the rule itself"
	}
	return "there are " + join(known)
}
