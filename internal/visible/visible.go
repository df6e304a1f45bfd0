// Package visible makes text of others, such as keys and replies, harmless for
// people who read it in a terminal or in a report.
package visible

import (
	"strings"
	"unicode"
)

// Text replaces everything that is not visible by "�", except line breaks and tabs:
// control characters could change the terminal, and direction overrides the text.
func Text(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, s)
}
