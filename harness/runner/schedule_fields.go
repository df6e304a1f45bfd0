package runner

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"

	"mailproof/internal/spelling"
)

// fieldChecker finds in a schedule file what package json reports without a place, or not at all. A wrong
// duration and a misspelt field are errors. Any other unknown field may be a note, and gets a warning.
type fieldChecker struct {
	body     []byte // valid JSON
	in       *json.Decoder
	warned   map[string]bool // a field of each customer gets one warning
	warnings []string
}

// checkFields compares body with the fields of t.
func checkFields(body []byte, t reflect.Type) (warnings []string, err error) {
	c := fieldChecker{body: body, in: json.NewDecoder(bytes.NewReader(body)), warned: map[string]bool{}}
	err = c.value("", t)
	return c.warnings, err
}

// value reads the value of a field.
func (c *fieldChecker) value(field string, t reflect.Type) error {
	next := bytes.TrimLeft(c.body[c.in.InputOffset():], ":, \t\r\n")[0]
	switch {
	case t == reflect.TypeFor[Duration]():
		at := c.in.InputOffset()
		if err := c.in.Decode(new(Duration)); err != nil {
			return atLine(c.body, at, fmt.Errorf("%s: %w", field, err))
		}
		return nil
	case t.Kind() == reflect.Pointer:
		return c.value(field, t.Elem())
	case t.Kind() == reflect.Slice && next == '[':
		return c.each(func() error { return c.value(field, t.Elem()) })
	case t.Kind() == reflect.Map && next == '{':
		return c.each(func() error {
			key, err := c.in.Token()
			if err != nil {
				return err
			}
			return c.value(fmt.Sprintf("%s %q", field, key), t.Elem())
		})
	case t.Kind() == reflect.Struct && next == '{':
		known := fieldTypes(t)
		seen := map[string]bool{}
		return c.each(func() error { return c.field(known, seen) })
	}
	return c.in.Decode(new(json.RawMessage))
}

// each calls read for each element of a list or an object.
func (c *fieldChecker) each(read func() error) error {
	_, err := c.in.Token()
	for err == nil && c.in.More() {
		err = read()
	}
	if err == nil {
		_, err = c.in.Token()
	}
	return err
}

func (c *fieldChecker) field(known map[string]reflect.Type, seen map[string]bool) error {
	token, err := c.in.Token()
	if err != nil {
		return err
	}
	written, _ := token.(string)
	name := strings.ToLower(written)
	if t := known[name]; t != nil {
		if seen[name] {
			c.warn(fmt.Errorf("the field %q is repeated, which overwrites its first value", written))
		}
		seen[name] = true
		return c.value(written, t)
	}
	if meant := spelling.Nearest(name, maps.Keys(known)); meant != "" {
		return atLine(c.body, c.in.InputOffset(), fmt.Errorf("no field is called %q; did you mean %q?", written, meant))
	}
	c.warn(fmt.Errorf("the field %q is unknown in this place, and is ignored%s", written, spelling.Suggest(name, maps.Keys(known))))
	return c.in.Decode(new(json.RawMessage))
}

// maxFieldWarnings keeps a file that is no schedule from filling the terminal.
const maxFieldWarnings = 50

func (c *fieldChecker) warn(what error) {
	if !c.warned[what.Error()] && len(c.warnings) < maxFieldWarnings {
		c.warned[what.Error()] = true
		c.warnings = append(c.warnings, atLine(c.body, c.in.InputOffset(), what).Error())
	}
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
