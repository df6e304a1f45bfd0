package jsonc

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
)

// Value is valid JSON and its place in a file, so that an error can name the line.
type Value struct {
	Text jsontext.Value
	// Offset is that of the first byte of Text.
	Offset int
	// Name is set for a member of an object, and NameEnd is the offset after its closing quote.
	Name    string
	NameEnd int
}

// Root is the whole of a valid text.
func Root(text []byte) Value {
	trimmed := bytes.TrimLeft(text, " \t\r\n")
	return Value{Text: trimmed, Offset: len(text) - len(trimmed)}
}

// Kind is the type of the value.
func (v Value) Kind() jsontext.Kind { return v.Text.Kind() }

// Members yields the members of an object or the elements of a list, in their order, and nothing for another value.
// Like [encoding/json], it accepts a repeated name and invalid Unicode.
func (v Value) Members() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		isObject := v.Kind() == jsontext.KindBeginObject
		if !isObject && v.Kind() != jsontext.KindBeginArray {
			return
		}
		in := jsontext.NewDecoder(bytes.NewBuffer(v.Text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		_, _ = in.ReadToken() // the opening bracket
		for in.PeekKind() != jsontext.KindEndObject && in.PeekKind() != jsontext.KindEndArray {
			var member Value
			if isObject {
				name, _ := in.ReadToken() // after an error, the value fails too
				member.Name = name.String()
				member.NameEnd = v.Offset + int(in.InputOffset())
			}
			text, err := in.ReadValue()
			if err != nil {
				return
			}
			end := int(in.InputOffset())
			start := end - len(text)
			member.Text = v.Text[start:end] // the decoder's slice is only valid until its next call
			member.Offset = v.Offset + start
			if !yield(member) {
				return
			}
		}
	}
}
