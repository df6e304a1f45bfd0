package httpserver

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// IgnoredFields returns the fields of a request that encoding/json passes over, because the struct T does not have them,
// and those among unused, sorted.
func IgnoredFields[T any](fields map[string]json.RawMessage, unused ...string) (ignored []string) {
	var used []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != "" && !slices.Contains(unused, tag) {
			used = append(used, tag)
		}
	}
	for name := range fields {
		if !slices.ContainsFunc(used, func(tag string) bool { return strings.EqualFold(tag, name) }) { // as encoding/json compares
			ignored = append(ignored, name)
		}
	}
	slices.Sort(ignored)
	return ignored
}

// RefusedField returns the path of the error's field, or "" if the value is in no field. It leaves out the indexes of
// lists.
func RefusedField(wrong *json.UnmarshalTypeError) string {
	names := slices.DeleteFunc(strings.Split(wrong.Field, "."), func(name string) bool {
		return strings.Trim(name, "0123456789") == ""
	})
	return strings.Join(names, ".")
}
