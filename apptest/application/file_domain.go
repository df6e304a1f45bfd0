package application

import (
	"regexp"
	"strings"
)

// longestDomain leaves room for the customer in the 254 characters of an address.
const longestDomain = 200

// reserved are the domains of RFC 2606, at which no real person has an address.
var reserved = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*(example\.(com|net|org)|[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.(example|test|invalid))$`)

func (f *File) checkDomain() error {
	f.Domain = strings.ToLower(strings.TrimPrefix(strings.TrimSpace(f.Domain), "@"))
	switch {
	case f.Domain == "":
	case f.Order == "":
		return f.mistake("domain", "domain is that of $EMAIL in order, but this file has workload")
	case len(f.Domain) > longestDomain || !reserved.MatchString(f.Domain):
		return f.mistake("domain", "domain is %q, but must be a name at which no real person has an address: one that ends with "+
			"example.com, example.net, example.org, .example, .test or .invalid, such as shop.example", clip(f.Domain))
	}
	return nil
}
