package mail

import (
	"strings"
	"unicode"
)

// lineEnds are those of Windows, old Macs, Word and Unicode.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\v", "\n", "\f", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n\n")

// visible returns a text with "\n" as its only line end, and without the characters that a reader
// cannot see. They can reverse text in a mail client, or spoil a code that is copied. They leave no
// space behind: a soft hyphen stands inside a word.
func visible(s string) string {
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

// oneLine makes one bounded line of a text: with a line end in a name, whoever
// books could write headers.
func oneLine(s string) string { return shorten(wholeLine(s), maxField) }

// wholeLine is [oneLine] without a bound.
func wholeLine(s string) string { return words(visible(s)) }

func words(s string) string { return strings.Join(strings.Fields(s), " ") }

func shorten(s string, most int) string {
	if len(s) <= most {
		return s
	}
	if runes := []rune(s); len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return s
}

// paragraphs splits a text at the lines that look empty. The other line breaks stay.
func paragraphs(text string) (all []string) {
	var lines []string
	for l := range strings.SplitSeq(visible(text)+"\n", "\n") {
		if l = words(l); l != "" {
			lines = append(lines, l)
		} else if len(lines) > 0 {
			all, lines = append(all, strings.Join(lines, "\n")), nil
		}
	}
	return all
}

// localeTag spells a locale in one way: " vi_VN " is "vi-vn".
func localeTag(locale string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(visible(locale)), func(r rune) bool {
		return r == '-' || r == '_' || unicode.IsSpace(r)
	}), "-")
}
