package render

import (
	"strings"
	"unicode"

	"mailproof/system/platform/plaintext"
)

// oneLine makes one bounded line of a text: with a line end in a name, whoever
// books could write headers.
func oneLine(s string) string { return plaintext.Shorten(plaintext.Line(s), maxField) }

// paragraphs splits a text at the lines that look empty. The other line breaks stay.
func paragraphs(text string) (all []string) {
	var lines []string
	for l := range strings.SplitSeq(plaintext.Visible(text)+"\n", "\n") {
		if l = plaintext.Words(l); l != "" {
			lines = append(lines, l)
		} else if len(lines) > 0 {
			all, lines = append(all, strings.Join(lines, "\n")), nil
		}
	}
	return all
}

// localeTag spells a locale in one way: " vi_VN " is "vi-vn".
func localeTag(locale string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(plaintext.Visible(locale)), func(r rune) bool {
		return r == '-' || r == '_' || unicode.IsSpace(r)
	}), "-")
}
