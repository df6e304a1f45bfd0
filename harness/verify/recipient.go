package verify

import (
	"regexp"
	"strings"
	"unicode"
)

// This file follows the manual's rule for addresses, and shares no code with the system.

func isInvisible(r rune) bool {
	return unicode.In(r, unicode.White_Space, unicode.Cf, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// trimAddress removes what a paste leaves around an address.
func trimAddress(address string) string { return strings.TrimFunc(address, isInvisible) }

// strayPunctuation stands at the start of an address or in its domain, or is not ASCII.
var strayPunctuation = regexp.MustCompile("^['`#=*|]" + `|@.*[^\pL\pM\p{Nd}._-]|[^[:ascii:]\PP]|[^[:ascii:]\P{Sk}]|\x{FFFD}`)

// hasStrayCharacter reports an address that RFC 5322 may allow, but that is not the one meant.
func hasStrayCharacter(address string) bool {
	address = trimAddress(address)
	return strings.ContainsFunc(address, isInvisible) || strayPunctuation.MatchString(address)
}
