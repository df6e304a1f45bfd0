// Package fold makes texts equal that a reader cannot tell apart, for the searches of messages and of attempts.
package fold

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Text returns a text in lower case, with composed accents, without invisible characters such as soft hyphens, and
// with one plain space for each run of spaces. Apply it to a search term and to what it searches.
func Text(text string) string {
	afterSpace := false
	return norm.NFC.String(strings.Map(func(r rune) rune {
		isInvisible := r > unicode.MaxASCII && unicode.In(r, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
		isSpace := unicode.IsSpace(r)
		switch {
		case isInvisible, isSpace && afterSpace:
			return -1
		case isSpace:
			r = ' '
		case r == 'ς': // its capital is that of σ
			r = 'σ'
		}
		afterSpace = isSpace
		return unicode.ToLower(r)
	}, text))
}
