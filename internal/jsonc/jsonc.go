// Package jsonc reads JSON as people write it. It imports only the standard library.
package jsonc

import (
	"bytes"
	"encoding/json"
	"regexp"
)

// Both patterns match a text in quotes first, so that nothing inside one is changed.
var (
	comments      = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|(?://|#)[^\r\n]*|/\*(?s:.*?)\*/|\x{a0}|\x{feff}|\x1a`)
	closingCommas = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|,\s*[\]}]`)
)

// Strict replaces by spaces what people write and JSON forbids: comments, a comma after the last
// element, and the invisible characters of copied text. Everything else keeps its offset.
func Strict(text []byte) []byte {
	if json.Valid(text) {
		return text
	}
	blank := func(match []byte) []byte {
		match = bytes.Clone(match)
		for i, c := range match {
			if c != '\r' && c != '\n' {
				match[i] = ' '
			}
		}
		return match
	}
	text = comments.ReplaceAllFunc(text, func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}
		return blank(match)
	})
	return closingCommas.ReplaceAllFunc(text, func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}
		return append([]byte{' '}, match[1:]...)
	})
}
