package jsonc

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// Mismatch is a value whose JSON type does not fit its field.
type Mismatch struct {
	// Field has the names that lead to the value, such as "tags.name". It leaves out the indexes of lists, and so any
	// name that has only digits. It is empty for the whole text.
	Field string
	// Found describes the value, such as "string" or "number 1.5".
	Found string
}

// FindMismatch returns the value for which [json.Unmarshal] of text into a t has failed with err, or false if err has
// another cause.
//
// The error's own path begins at the innermost type with an UnmarshalJSON method. The error of [jsonv2] for the same
// text has the path up to that type.
func FindMismatch(err error, text []byte, t reflect.Type) (Mismatch, bool) {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok || wrong.Err != nil { // a type error can have another cause, such as bad base64
		return Mismatch{}, false
	}
	err = jsonv2.Unmarshal(text, reflect.New(t).Interface(), json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))
	var path jsontext.Pointer
	if outer, ok := errors.AsType[*jsonv2.SemanticError](err); ok {
		path = outer.JSONPointer
	}
	if inner, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && inner.Field != "" {
		path += jsontext.Pointer("/" + strings.ReplaceAll(inner.Field, ".", "/"))
	}
	var names []string
	for name := range path.Tokens() {
		if isIndex := name != "" && strings.Trim(name, "0123456789") == ""; !isIndex {
			names = append(names, fmt.Sprintf("%.100s", name))
		}
	}
	return Mismatch{Field: strings.Join(names, "."), Found: wrong.Value}, true
}
