package retention

import (
	"errors"
	"fmt"
	netmail "net/mail"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mailproof/system/contract/address"
)

// Person is the email addresses and phone numbers of one person.
type Person struct {
	emails []string
	known  []string // canonical addresses and numbers
	named  *regexp.Regexp
}

var phoneNumber = regexp.MustCompile(`^\+[1-9]\d{6,14}$`)

// NewPerson also takes a malformed address, because the row of a booking may have one.
func NewPerson(addresses []string) (Person, error) {
	var p Person
	var patterns []string
	for i, a := range addresses {
		if parsed, err := netmail.ParseAddress(strings.TrimPrefix(a, "mailto:")); err == nil {
			a = parsed.Address
		}
		local, domain, _ := strings.Cut(strings.TrimSpace(a), "@")
		switch number := address.CanonicalNumber(a); {
		case local != "" && domain != "":
			p.emails, p.known = append(p.emails, a), append(p.known, address.Canonical(a))
			for _, spelling := range address.Spellings(a) {
				patterns = append(patterns, regexp.QuoteMeta(spelling))
			}
		case phoneNumber.MatchString(number):
			p.known, patterns = append(p.known, number), append(patterns, regexp.QuoteMeta(number))
		default:
			return p, fmt.Errorf("argument %d is neither an email address nor a phone number such as +4915112345678", i+1)
		}
	}
	if len(patterns) == 0 {
		return p, errors.New("name an email address or a phone number")
	}
	// Not hanna@x for anna@x, and not anna@x.org.
	const inWord = `\pL\pN\pM`
	var err error
	p.named, err = regexp.Compile(`(?i)(^|[^` + inWord + `._+-])(` + strings.Join(patterns, "|") + `)\.*($|[^` + inWord + `.-])`)
	return p, err
}

// is also finds the person in a recipient that was refused, such as "Anna <anna@x>".
func (p Person) is(recipient string) bool {
	return slices.ContainsFunc(address.Meant(recipient), func(meant string) bool { return slices.Contains(p.known, meant) })
}

var escape = regexp.MustCompile(`\\u[0-9a-fA-F]{4}|\\[nrt]|%40`)

// namedIn also reads the escapes of JSON, which may be broken, and an @ in a URL.
func (p Person) namedIn(text string) bool {
	return p.named.MatchString(escape.ReplaceAllStringFunc(text, func(e string) string {
		if e == "%40" {
			return "@"
		}
		plain, _ := strconv.Unquote(`"` + e + `"`) // half of a surrogate pair is left out
		return plain
	}))
}

func (p Person) hashes() (all []string) {
	for _, email := range p.emails {
		all = append(all, address.Hashes(email)...)
	}
	return all
}
