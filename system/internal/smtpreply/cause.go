package smtpreply

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// Cause says why an email was rejected.
type Cause int

const (
	Unclear    Cause = iota
	BadAddress       // the mailbox or its domain does not exist, has moved or is closed
	Other            // a full mailbox, a policy, a limit, the sender, the content, or anything temporary
)

func anyOf(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }

// causes is read from the top, and the first row that matches a [Reply.Wording] holds. Words come before
// codes, because servers also report limits and policies under the codes of an address.
var causes = []struct {
	cause Cause
	match *regexp.Regexp
}{
	{Other, anyOf(`^[234]`, `^\d+ [24]\.\d`)},
	// How Microsoft 365, Outlook.com and Cisco's gateways reject an address that is not in their directory.
	{BadAddress, anyOf(`^5\d\d 5\.4\.1 .*recipient address rejected: access denied`,
		`^550 5\.5\.0 .*requested action not taken: mailbox unavailable`, `^550 .*#5\.1\.0 address rejected`)},
	{Other, anyOf(
		`\b(sender|from address|mail from|relay(ing)? (access )?denied|spam|policy|block(ed|list)|blacklist|reputation|authenticat\w+)\b`,
		`\b(access denied|preferences|banned|(dns|r)bl|spamhaus|dmarc|spf|dkim|virus|name server)\b`,
		`\b(quota|full|rate|temporar\w+|try again|too (many|much|large|big)|limits?|exceed\w*|throttl\w+)\b`)},
	// RFC 3463, RFC 7505.
	{BadAddress, anyOf(`^5\d\d 5\.(1\.(1|2|3|6|10)|2\.1) `)},
	// Without these words, "unable to route" may be a mistake in the relay's own routes.
	{BadAddress, anyOf(`^5\d\d 5\.4\.4 .*\b(domain|host|dns|mx)\b`)},
	{Other, anyOf(`^552 `, `^5\d\d 5\.([267]\.\d+|1\.[78]|3\.[1-5]|4\.[67]|5\.[1-4]) `)},
	// What is left has no enhanced code, or one that says little.
	{BadAddress, anyOf(`^55[0134] .*(` + noSuchMailbox + `|` + noSuchDomain + `)`)},
}

const (
	noSuchMailbox = `\b(unknown|invalid|no such|no valid|inactive|unroute?able|non-?existent) (\w+ )?(user|recipient|mailbox|address|account)` +
		`|\b(user|recipient|mailbox|account)( \{to\})?( is| was| has been)? (unknown|not found|does( not|n't) exist|disabled|inactive|no longer)` +
		`|\baddress (does( not|n't) exist|not found)|\bno mailbox\b|\bnot our (user|customer)|doesn't have an? [\w{}.]* ?account`

	noSuchDomain = `(\b(unknown|invalid|no such|unroute?able|non-?existent) (\w+ )?(domain|host)|\bnxdomain\b` +
		`|\b(domain|host)( name)?( \{domain\})?( is| was)? (unknown|not found|does( not|n't) exist))`
)

// Cause says why the server rejected an email to recipient.
func (r Reply) Cause(recipient string) Cause {
	wording := r.Wording("", recipient)
	for _, row := range causes {
		if row.match.MatchString(wording) {
			return row.cause
		}
	}
	return Unclear
}

var (
	// quotedCode finds the codes in "smtp; 550-5.1.1 …" and "host mx.test said: 550 #5.1.0 …".
	quotedCode = regexp.MustCompile(`(?:^|[\s;:'"(])([45][0-5]\d)(?:[ :'-]+|$)(?:#?([45]\.\d{1,3}\.\d{1,3})\b)?`)
	statusCode = regexp.MustCompile(`^\s*([245])\.\d{1,3}\.\d{1,3}\b`)
	// ciscoPrefix stands before any reply that such a gateway quotes.
	ciscoPrefix = regexp.MustCompile(`(?i)5\.1\.0 - unknown address error`)
)

// Quoted makes a reply of the fields Status and Diagnostic-Code of a bounce (RFC 3464). Either may be empty.
// The codes in the diagnostic win, because many servers report each failure with the status 5.0.0.
func Quoted(status, diagnostic string) Reply {
	r := Reply{Code: 550, Text: cmp.Or(ciscoPrefix.ReplaceAllString(diagnostic, ""), status)}
	if m := statusCode.FindStringSubmatch(status); m != nil {
		r.Enhanced = strings.TrimSpace(m[0])
		r.Code, _ = strconv.Atoi(m[1] + "50") // digits
	}
	if m := quotedCode.FindStringSubmatch(diagnostic); m != nil {
		r.Code, _ = strconv.Atoi(m[1])              // digits
		if r.Code == 553 && r.Enhanced == "5.1.3" { // Sendmail's guess for any 553
			r.Enhanced = ""
		}
		r.Enhanced = cmp.Or(m[2], r.Enhanced)
	}
	return r
}
