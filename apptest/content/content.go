// Package content reduces a decoded email to its links, codes, words and files, and compares such emails: what those
// of one template have in common, and who gets which value. It knows no faults, and makes no findings.
package content

import (
	"regexp"
	"strings"
)

// maxSearched is how many bytes of a body are read.
const maxSearched = 1 << 20

var (
	// Times, dates and prices are one word. Scripts without spaces put a code directly beside their own letters.
	word = regexp.MustCompile(`\{\{|\[object Object\]|<no value>|\d[\dT-]*(?:[:/,.]\d+)+\w*|` +
		`[\p{Latin}\d]+(?:(?:[-_]+|[.@+'])[\p{Latin}\d]+)*|[^\P{L}\p{Latin}]+`)
	moment = regexp.MustCompile(`^(?:1[5-9]\d{8}(?:\d{3}){0,3}(?:\.\d+)?$|20\d\d-?[01]\d-?[0-3]\d(?:$|[T _]|\d{4,}$))|\d:\d\d`)
	halves = regexp.MustCompile(`\b(\d{3}) (\d{3})\b`)
)

// IsTime reports whether a value looks like a date, a time of day or a Unix time.
func IsTime(value string) bool {
	return len(value) <= 35 && !IsToken(value) && moment.MatchString(value)
}

var letter = regexp.MustCompile(`[a-zA-Z]`)

// IsToken reports whether a value looks random, and too long to guess.
func IsToken(value string) bool {
	return len(value) >= 16 && !strings.ContainsAny(value, "@ ") && len(letter.FindAllString(value, 3)) == 3 &&
		(HasDigit(value) || value[1:] != strings.ToLower(value[1:]))
}

// HasDigit reports whether a value has one of 0 to 9.
func HasDigit(value string) bool { return strings.ContainsAny(value, "0123456789") }

var (
	// Scripts without spaces put a code directly beside their own letters.
	asciiWord = regexp.MustCompile(`[!-~]+`)
	calendar  = regexp.MustCompile(`^\W*(?:(?:Mon|Tues?|Wed(?:nes)?|Thu(?:rs)?|Fri|Sat(?:ur)?|Sun)(?:day)?|Jan(?:uary)?|Feb(?:ruary)?|Mar(?:ch)?|` +
		`Apr(?:il)?|May|June?|July?|Aug(?:ust)?|Sep(?:t|tember)?|Oct(?:ober)?|Nov(?:ember)?|Dec(?:ember)?|AM|PM)\W*$`)
)

// Shape replaces the words that may differ in another run by #: numbers, codes, addresses, dates.
func Shape(text string) string {
	return asciiWord.ReplaceAllStringFunc(strings.Join(strings.Fields(text), " "), func(w string) string {
		if strings.ContainsAny(w, "0123456789@") || calendar.MatchString(w) {
			return "#"
		}
		return w
	})
}
