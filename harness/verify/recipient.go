package verify

import (
	"fmt"
	"net/mail"
	"regexp"
	"strings"
	"unicode"

	"github.com/nyaruka/phonenumbers"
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

var e164 = regexp.MustCompile(`^\+[1-9]\d{6,14}$`)

// noAddress reports whether the recipient is a malformed address (RFC 5322 3.4.1, AC5) or number.
func noAddress(m *Mail) bool {
	o := m.request()
	if o == nil || o.Recipient == "" {
		return false
	}
	if m.SMS() {
		return !e164.MatchString(o.Recipient)
	}
	a, err := mail.ParseAddress(o.Recipient)
	return err != nil || a.Address != o.Recipient || hasStrayCharacter(o.Recipient)
}

// domain returns the domain of an email address, or the calling code of a phone number. A sender may postpone all
// messages to it after several have failed.
func domain(address string) string {
	if e164.MatchString(address) {
		return callingCode(address)
	}
	return strings.ToLower(address[strings.LastIndexByte(address, '@')+1:])
}

// callingCode takes three digits for a code that no country has, such as the +999 of the harness's customers.
func callingCode(number string) string {
	if parsed, err := phonenumbers.Parse(number, ""); err == nil {
		return fmt.Sprint("+", parsed.GetCountryCode())
	}
	return number[:len("+999")]
}
