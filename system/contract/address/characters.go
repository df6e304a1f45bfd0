package address

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"
)

// IsInvisible is true for the characters that come along when an address is copied from a page, a chat or a PDF.
func IsInvisible(r rune) bool {
	if unicode.IsSpace(r) {
		return true
	}
	return r > unicode.MaxASCII && unicode.In(r, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// Trim removes the spaces and invisible characters around an address. A text that has nothing else stays as it is,
// because a row with an empty recipient counts as erased.
func Trim(address string) string { return cmp.Or(strings.TrimFunc(address, IsInvisible), address) }

// strayAtStart are the marks that a spreadsheet or a chat puts before an address.
const strayAtStart = "'`#=*|"

// CheckCharacters names the first character that is probably no part of the address. It is stricter than
// RFC 5321: 'anna@x' with its quotes is valid there, and is not Anna's.
func CheckCharacters(address string) error {
	at := strings.IndexByte(address, '@')
	for i, r := range address {
		switch {
		case IsInvisible(r):
			return fmt.Errorf("it holds the invisible character %U", r)
		case unicode.In(r, unicode.L, unicode.M, unicode.Nd), i == at, strings.ContainsRune(".-_", r):
		case i == 0 && strings.ContainsRune(strayAtStart, r), i > at, r == unicode.ReplacementChar,
			r > unicode.MaxASCII && unicode.In(r, unicode.P, unicode.Sk, unicode.Cc):
			return fmt.Errorf("remove the character %#U", r)
		}
	}
	return nil
}
