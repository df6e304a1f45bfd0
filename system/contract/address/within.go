package address

import (
	netmail "net/mail"
	"regexp"
	"slices"
	"strings"
)

const addressPattern = `("[^"]+"|[^\s\p{Z}<>()\[\],;"“”„‘‚«»@]+)@[\pL\pN\pM_-]+(\.[\pL\pN\pM_-]+)*`

var (
	anyAddress   = regexp.MustCompile(addressPattern)
	inBrackets   = regexp.MustCompile(`<[^<>]*@[^<>]*>`)
	addressLabel = regexp.MustCompile(`(?i)^(mailto|to|e-?mail):`)
)

// In returns the address in a pasted text, without a name, a label or punctuation.
// One in angle brackets comes first, because a name may look like an address.
func In(text string) string {
	if bracketed := inBrackets.FindString(text); bracketed != "" {
		text = bracketed
	}
	found := anyAddress.FindString(text)
	if found == "" {
		return text
	}
	// These marks may also be part of an address, so only a pair is punctuation.
	for _, mark := range []string{"'", "`", "*"} {
		if strings.Contains(text, found+mark) {
			found = strings.TrimLeft(found, mark)
		}
	}
	found = addressLabel.ReplaceAllString(found, "")
	if parsed, err := netmail.ParseAddress(found); err == nil {
		return parsed.Address
	}
	return found
}

// numberSpacing is what people write between the digits of a phone number.
var numberSpacing = strings.NewReplacer(" ", "", "-", "", "(", "", ")", "", ".", "", "/", "")

// CanonicalNumber is a phone number without the marks between its digits.
func CanonicalNumber(number string) string { return numberSpacing.Replace(Trim(number)) }

var plainAddress = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]*[A-Za-z0-9]$`)

// Meant returns the canonical addresses, or the phone number, that a stored recipient may mean. An order or a booking
// is stored however its recipient is spelt: "Anna <anna@x.test>", "anna@x.test." and "anna @x.test" all mean anna@x.test.
func Meant(recipient string) []string {
	if !strings.Contains(recipient, "@") {
		return []string{CanonicalNumber(recipient)}
	}
	all := []string{Canonical(recipient)}
	if plainAddress.MatchString(recipient) {
		return all
	}
	for _, text := range []string{recipient, withoutInvisible(recipient)} {
		for _, found := range anyAddress.FindAllString(text, -1) {
			all = append(all, Canonical(strings.TrimLeft(In(found), strayAtStart+".")))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func withoutInvisible(text string) string {
	return strings.Map(func(r rune) rune {
		if IsInvisible(r) {
			return -1
		}
		return r
	}, text)
}
