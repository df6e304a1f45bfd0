// Package plaintext cleans text from outside, such as a customer's name or a server's reply, for a header, an email or a log.
package plaintext

import (
	"strings"
	"unicode"
)

// lineEnds are those of Windows, old Macs, Word and Unicode.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\v", "\n", "\f", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n\n")

// Visible returns a text with "\n" as its only line end, and without the characters that a reader
// cannot see. They can reverse text in a mail client, or spoil a code that is copied. They leave no
// space behind: a soft hyphen stands inside a word.
func Visible(s string) string {
	if !strings.ContainsFunc(s, mayBeInvisible) {
		return s
	}
	inFlag := false // the flags of England, Scotland and Wales are U+1F3F4 and some tag characters
	return strings.Map(func(r rune) rune {
		inFlag = r == 0x1F3F4 || inFlag && r >= 0xE0020 && r <= 0xE007F
		if !mayBeInvisible(r) || inFlag || !unicode.In(r, unicode.Cc, unicode.Cf) || partOfSpelling(r) {
			return r
		}
		return -1
	}, lineEnds.Replace(strings.ToValidUTF8(s, "\uFFFD")))
}

// mayBeInvisible is false for most letters of Latin scripts, without a search in Unicode's tables.
func mayBeInvisible(r rune) bool {
	return r != '\n' && r != '\t' && (r < ' ' || r > '~') && (r < 'À' || r > '\u05ff') && (r < 'Ḁ' || r > 'ỿ')
}

// partOfSpelling is true for the joiners, the Mongolian vowel separator and the Arabic number signs.
func partOfSpelling(r rune) bool {
	return r == '\u180e' || unicode.In(r, unicode.Join_Control, unicode.Prepended_Concatenation_Mark)
}

// Line returns the visible words of a text on one line.
func Line(s string) string { return Words(Visible(s)) }

// Words separates the words of a text by single spaces.
func Words(s string) string { return strings.Join(strings.Fields(s), " ") }

// Shorten cuts a text to most runes, the last of which is then an ellipsis.
func Shorten(s string, most int) string {
	if len(s) <= most {
		return s
	}
	if runes := []rune(s); len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return s
}

// IsASCII reports whether b has no byte above 127.
func IsASCII(b []byte) bool {
	for _, c := range b {
		if c > 127 {
			return false
		}
	}
	return true
}

// IsHeaderValue reports whether s can be the value of a header as it is: printable ASCII, and not empty.
func IsHeaderValue(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}
