package trace

import (
	netmail "net/mail"
	"regexp"
	"strings"
)

const addressPattern = `("[^"]+"|[^\s\p{Z}<>()\[\],;"“”„‘‚«»@]+)@[\pL\pN\pM_-]+(\.[\pL\pN\pM_-]+)*`

var (
	anyAddress   = regexp.MustCompile(addressPattern)
	inBrackets   = regexp.MustCompile(`<[^<>]*@[^<>]*>`)
	addressLabel = regexp.MustCompile(`(?i)^(mailto|to|e-?mail):`)
)

// addressIn returns the address in a pasted text, without a name, a label or punctuation.
// One in angle brackets comes first, because a name may look like an address.
func addressIn(text string) string {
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
