// Package address knows when two email addresses are the same, how one is sent, and how a campaign's key names one.
package address

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/idna"
	"golang.org/x/text/unicode/norm"

	"mailproof/system/contract"
)

// Canonical is an address in lower case, with composed accents and its domain in Unicode.
// Dots and +tags stay: only the recipient's server knows what they mean.
func Canonical(address string) string {
	address = contract.NormaliseRecipient(Trim(address))
	if local, domain, ok := strings.Cut(address, "@"); ok && (strings.Contains(domain, "xn--") || !isASCII(domain)) {
		if shown, err := idna.Lookup.ToUnicode(domain); err == nil {
			address = local + "@" + shown
		}
	}
	return norm.NFC.String(address)
}

// Spellings returns the ways in which a list may have the address, in lower case. The canonical one is first.
func Spellings(address string) []string {
	canonical := Canonical(address)
	all := []string{canonical, contract.NormaliseRecipient(address), norm.NFD.String(canonical)}
	if local, domain, ok := strings.Cut(canonical, "@"); ok && !isASCII(domain) {
		if ascii, err := idna.Lookup.ToASCII(domain); err == nil {
			all = append(all, local+"@"+ascii, norm.NFD.String(local)+"@"+ascii)
		}
	}
	var distinct []string
	for _, s := range all {
		if !slices.Contains(distinct, s) {
			distinct = append(distinct, s)
		}
	}
	return distinct
}

// Punycode writes the domain in ASCII, so that no server needs SMTPUTF8 for the address. It changes
// no address that needs SMTPUTF8 anyway: one whose local part is not ASCII, or whose domain has no such form.
func Punycode(address string) string {
	local, domain, _ := strings.Cut(address, "@")
	if isASCII(domain) || !isASCII(local) {
		return address
	}
	ascii, err := idna.Lookup.ToASCII(domain)
	if err != nil {
		return address
	}
	return local + "@" + ascii
}

func isASCII(s string) bool { return !strings.ContainsFunc(s, func(r rune) bool { return r > '~' }) }

// Hash is the end of the address's key in each campaign: see [contract.CampaignKey].
func Hash(address string) string {
	key := contract.CampaignKey("", address)
	return key[strings.LastIndexByte(key, ':')+1:]
}

// Hashes are those of the address's [Spellings].
func Hashes(address string) []string {
	all := Spellings(address)
	for i, s := range all {
		all[i] = Hash(s)
	}
	return all
}

var campaignKey = regexp.MustCompile(`^campaign:([A-Za-z0-9._-]{1,100}):([0-9a-f]{32})(:resend:\d{1,3})?$`)

// OfKey reads the key of a campaign's email, also of one that was sent again.
func OfKey(key string) (campaign, hash string, ok bool) {
	m := campaignKey.FindStringSubmatch(key)
	if m == nil {
		return "", "", false
	}
	return m[1], m[2], true
}
