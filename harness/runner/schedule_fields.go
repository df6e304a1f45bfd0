package runner

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"mailproof/internal/jsonc"
	"mailproof/internal/spelling"
)

// fieldChecker finds in a schedule file what package json reports without a place, or not at all. A wrong
// duration and a misspelt field are errors. Any other unknown field may be a note, and gets a warning.
type fieldChecker struct {
	body     []byte          // valid JSON
	warned   map[string]bool // a field of each customer gets one warning
	warnings []string
}

// checkFields compares body with the fields of t.
func checkFields(body []byte, t reflect.Type) (warnings []string, err error) {
	c := fieldChecker{body: body, warned: map[string]bool{}}
	err = c.value("", jsonc.Root(body), t)
	return c.warnings, err
}

// value checks the value of a field whose Go type is t.
func (c *fieldChecker) value(field string, v jsonc.Value, t reflect.Type) error {
	isObject := v.Kind() == jsontext.KindBeginObject
	switch {
	case t == reflect.TypeFor[Duration]():
		if err := json.Unmarshal(v.Text, new(Duration)); err != nil {
			return c.atLineOf(v, fmt.Errorf("%s: %w", field, err))
		}
	case t.Kind() == reflect.Pointer:
		return c.value(field, v, t.Elem())
	case t.Kind() == reflect.Slice && v.Kind() == jsontext.KindBeginArray:
		for element := range v.Members() {
			if err := c.value(field, element, t.Elem()); err != nil {
				return err
			}
		}
	case t.Kind() == reflect.Map && isObject:
		for entry := range v.Members() {
			if err := c.value(fmt.Sprintf("%s %q", field, entry.Name), entry, t.Elem()); err != nil {
				return err
			}
		}
	case t.Kind() == reflect.Struct && isObject:
		return c.fields(v, fieldTypes(t))
	}
	return nil
}

func (c *fieldChecker) fields(object jsonc.Value, known map[string]reflect.Type) error {
	seen := map[string]bool{}
	for field := range object.Members() {
		name := strings.ToLower(field.Name)
		if known[name] == nil {
			if meant := spelling.Nearest(name, maps.Keys(known)); meant != "" {
				return c.atLineOf(field, fmt.Errorf("no field is called %q; did you mean %q?", field.Name, meant))
			}
			c.warn(field, fmt.Errorf("the field %q is unknown in this place, and is ignored%s", field.Name, advice(name, known)))
			continue
		}
		if seen[name] {
			c.warn(field, fmt.Errorf("the field %q is repeated, which overwrites its first value", field.Name))
		}
		seen[name] = true
		if err := c.value(field.Name, field, known[name]); err != nil {
			return err
		}
	}
	return nil
}

// advice names the known fields that have one of this name inside them, or else those with a similar name.
func advice(name string, known map[string]reflect.Type) string {
	var homes []string
	for _, field := range slices.Sorted(maps.Keys(known)) {
		t := known[field]
		if t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Struct && fieldTypes(t)[name] != nil {
			homes = append(homes, strconv.Quote(field))
		}
	}
	if len(homes) == 0 {
		return spelling.Suggest(name, maps.Keys(known))
	}
	return "; it belongs in " + strings.Join(homes, " or ")
}

// maxFieldWarnings keeps a file that is no schedule from filling the terminal.
const maxFieldWarnings = 50

func (c *fieldChecker) warn(field jsonc.Value, what error) {
	if !c.warned[what.Error()] && len(c.warnings) < maxFieldWarnings {
		c.warned[what.Error()] = true
		c.warnings = append(c.warnings, c.atLineOf(field, what).Error())
	}
}

// atLineOf names the line of a field's name, or of an element of a list.
func (c *fieldChecker) atLineOf(v jsonc.Value, err error) error {
	return atLine(c.body, int64(cmp.Or(v.NameEnd, v.Offset+1)), err)
}

func fieldTypes(t reflect.Type) map[string]reflect.Type {
	all := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			all[name] = f.Type
		}
	}
	return all
}
