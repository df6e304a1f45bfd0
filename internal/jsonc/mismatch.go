package jsonc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// Mismatch is a value whose JSON type does not fit its field.
type Mismatch struct {
	// Field has the names that lead to the value, without the indexes of lists, such as "tags.name". It is empty for
	// the whole text.
	Field string
	// Found describes the value, such as "string" or "number 1.5".
	Found string
}

// FindMismatch returns the value for which [json.Unmarshal] of text into a t has failed with err, or false if err has
// another cause.
//
// The error's own path has indexes, and begins at the innermost type with an UnmarshalJSON method. So each member is
// decoded alone, and the search descends into the first that fails.
func FindMismatch(err error, text []byte, t reflect.Type) (Mismatch, bool) {
	wrong := typeError(err)
	if wrong == nil {
		return Mismatch{}, false
	}
	names := position{root: t}.descend(text)
	return Mismatch{Field: strings.Join(names, "."), Found: wrong.Value}, true
}

// typeError leaves out what encoding/json reports as a type error with another cause, such as bad base64.
func typeError(err error) *json.UnmarshalTypeError {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok || errors.Unwrap(wrong) != nil {
		return nil
	}
	return wrong
}

// position is a place in a document: the text around a value, without the value's siblings.
type position struct {
	root          reflect.Type
	before, after string
}

func (p position) refuses(value string) bool {
	return typeError(json.Unmarshal([]byte(p.before+value+p.after), reflect.New(p.root).Interface())) != nil
}

// maxProbes bounds the work for one object or list. After so many members, the search names the whole of it.
const maxProbes = 10_000

// descend returns the names that lead from value, which is valid JSON, to its first part that is refused.
func (p position) descend(value []byte) []string {
	in := json.NewDecoder(bytes.NewReader(value))
	first, _ := in.Token()
	isObject := first == json.Delim('{') && !p.refuses("{}")
	isList := first == json.Delim('[') && !p.refuses("[]")
	if !isObject && !isList {
		return nil
	}
	for probes := 0; probes < maxProbes && in.More(); probes++ {
		var names []string
		inner := position{p.root, p.before + "[", "]" + p.after}
		if isObject {
			token, _ := in.Token()
			name, _ := token.(string)
			name = fmt.Sprintf("%.100s", name) // no field has a longer one, and each probe repeats it
			quoted, _ := json.Marshal(name)
			names = []string{name}
			inner = position{p.root, p.before + "{" + string(quoted) + ":", "}" + p.after}
		}
		var member json.RawMessage
		_ = in.Decode(&member)
		if inner.refuses(string(member)) {
			return append(names, inner.descend(member)...)
		}
	}
	return nil
}
