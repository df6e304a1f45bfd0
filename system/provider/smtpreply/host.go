package smtpreply

import (
	"regexp"
	"strings"

	"mailproof/system/contract/address"
)

const (
	hostName   = `[\[<'"]?([\pL\d_-]+(?:\.[\pL\d_-]+)*)`
	dottedName = `[\[<'"]?((?:[\pL\d_-]+\.)+\pL[\pL\d-]*)\.?[\]>'"]?`
	notFound   = `(?:unknown|not found|does(?: not|n't) (?:exist|accept mail))`
)

// unknownHosts find the name that a server could not look up. A host that has only replied, as in
// "host mx.test said", matches none.
var unknownHosts = []*regexp.Regexp{
	regexp.MustCompile(`\bname server: ` + hostName + `\.?\]?:`),         // Sendmail
	regexp.MustCompile(`\bname service error for (?:name=)?` + hostName), // Postfix
	regexp.MustCompile(`\b(?:lookup (?:failed )?(?:of|for)|look up|resolve|any host named)(?: host| domain)?:? ` + dottedName + `(?:[\s:;,)]|$)`),
	regexp.MustCompile(`\b(?:host|domain)(?: ?name)? ` + dottedName + `:?(?: is| was)? ` + notFound),
	regexp.MustCompile(`\b(?:(?:unknown|invalid|no such|unroute?able) (?:mail )?(?:host|domain)|(?:host|domain) ` + notFound + `):? \(?` + dottedName + `(?:[\s:;,)]|$)`),
	regexp.MustCompile(`(?:^|\s)` + dottedName + `(?: on \S+)?: (?:no such host|nxdomain|host ` + notFound + `)`),
}

// missesOtherHost reports that the server could not find a host outside the recipient's domain, such as the relay's
// own next hop. It may also be the recipient's MX, which the reply does not tell.
func (r Reply) missesOtherHost(recipient string) bool {
	at := strings.LastIndexByte(recipient, '@')
	if at < 0 {
		return false
	}
	domain := asSuffix(recipient[at+1:])
	text := strings.Join(strings.Fields(strings.ToLower(r.Text[:min(len(r.Text), maxWording)])), " ")
	for _, pattern := range unknownHosts {
		if found := pattern.FindStringSubmatch(text); found != nil {
			host := asSuffix(found[1])
			return !strings.HasSuffix(host, domain) && !strings.HasSuffix(domain, host)
		}
	}
	return false
}

// asSuffix returns the canonical form of a name, after a dot.
func asSuffix(name string) string {
	return "." + strings.TrimPrefix(address.Canonical("@"+name), "@")
}
