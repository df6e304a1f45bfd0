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
	Unclear          Cause = iota
	BadAddress             // the text says that the mailbox or its domain does not exist, has moved or is closed
	LikelyBadAddress       // only a code or a stock phrase says so, which servers also use for other causes
	Other                  // a full mailbox, a policy, a limit, the sender, the content, another host, or anything temporary
)

func anyOf(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }

// causes is read from the top, and the first row that matches a [Reply.Wording] holds. Words come before
// codes, because servers also report limits and policies under the codes of an address.
var causes = []struct {
	cause Cause
	match *regexp.Regexp
}{
	{Other, fullMailbox},
	// Google Workspace reports a domain that does not exist with the status 4.0.0.
	{BadAddress, anyOf(`'mx' lookup of \S+ responded with code nxdomain\b`)},
	{Other, anyOf(`^[234]`, `^\d+ [24]\.\d`)},
	// Replies of Microsoft 365, Outlook.com, Cisco's gateways and Free that the next row would take for a policy.
	{BadAddress, anyOf(`^5\d\d 5\.4\.1 .*recipient address(es)? rejected ?: access denied`,
		`^550 5\.5\.0 .*`+mailboxUnavailable, `^550 .*#5\.1\.0 address rejected`, `\bmailbox .*due to inactivity`)},
	{Other, anyOf(`^5\d\d 5\.1\.[78] `,
		`\b(sender|from address|mail from|relay(ing)? (access )?(denied|disallowed)|spam|policy|reputation|authenticat\w+)\b`,
		`\b(blocked|(block|black) ?list\w*|preferences|banned|not (allowed|permitted)|content (denied|rejected)|virus)\b`,
		`\b((dns|r)bl|spamhaus|dmarc|spf|dkim|helo|ehlo|ptr|r(everse )?dns)\b|\bname server\b[^:)]`,
		`\b(rate|temporar\w+|try again|too (many|much|large|big)|limits?|exceed\w*|throttl\w+)\b`)},
	// Japanese carriers say "user unknown" when the recipient's own filter rejects an email: with the
	// status 5.2.0, which means that the mailbox exists, or without an address. Postfix says it with 5.7.1
	// only as the text of an access rule. The last two may be true all the same.
	{Other, anyOf(`^5\d\d 5\.2\.0 `)},
	{Unclear, anyOf(`\b550 : user unknown`, `^5\d\d 5\.7\.1 .*recipient address rejected: user unknown`)},
	{BadAddress, anyOf(noSuchRecipient, `\b(host|domain)( \{domain\})? does not accept mail\W*($|\(null ?mx)`)},
	// The enhanced codes (RFC 3463) of a policy, the content, a limit, a loop and a protocol error.
	{Other, anyOf(`^5\d\d 5\.([67]\.\d+|2\.([3-9]|\d\d+)|3\.[1-5]|4\.[67]|5\.[1-4]) `)},
	{Unclear, anyOf(`\baccess denied\b`)},
	// Without these words, "unable to route" may be a mistake in the relay's own routes.
	{BadAddress, anyOf(`^5\d\d 5\.4\.4 .*\b(domain|host|dns|mx)\b`, `^55\d .*(`+noSuchMailbox+`|`+noSuchDomain+`)`)},
	// 552 means a full mailbox (RFC 5321), but Yahoo also uses it for an unknown one.
	{Unclear, anyOf(`^552 `)},
	// A block of the sender or the content under the code of an address. AOL uses 521 5.2.1, with codes such as CON:B1.
	{Other, anyOf(`^521 5\.2\.1 `, `\b(con|rly|dyn|hvu|rtr):[a-z]\w\b`, `\bnot accept (delivery of )?(this|your) (message|e?mail)`,
		`\b(block(s|ing)?|deny ?list\w*|unsolicited|(your|sending|client) (ip|host|network))\b`)},
	// RFC 3463, RFC 7505. GMX and WEB.DE reply with the stock phrase, and add words for any other cause.
	{LikelyBadAddress, anyOf(`^5\d\d 5\.(1\.(1|2|3|6|10)|2\.1) `, `^550 .*`+mailboxUnavailable)},
}

const (
	mailboxUnavailable = `requested action not taken: mailbox unavailable`

	// noSuchRecipient holds under any code, as it cannot mean the sender's account or a header.
	noSuchRecipient = `\b(no such|unknown) (user|recipient|mailbox)\b|\binvalid recipient\b|\brecip(ient)?notfound\b` +
		`|\b(user|recipient|addressee|mailbox)( \{to\})?( is| was)? (unknown|not found|does( not|n't) exist)` +
		`|\b(mailbox|you tried to reach) (is disabled|is inactive|does not exist)|\{to\} is no longer valid` +
		`|\brecipient address rejected: inactive|doesn't have an? [\w{}.]* ?account`

	// noSuchMailbox and noSuchDomain hold only if the enhanced code names no other cause.
	noSuchMailbox = `\b(unknown|invalid|no such|no valid|inactive|unroute?able|non-?existent) (\w+ )?(user|recipient|mailbox|address|account)` +
		`|\b(user|recipient|mailbox|account)( \{to\})?( is| was| has been)? (unknown|not found|does( not|n't) exist|disabled|inactive|no longer)` +
		`|\baddress (does( not|n't) exist|not found)|\bno mailbox\b|\bnot our (user|customer)`

	noSuchDomain = `(\b(unknown|invalid|no such|unroute?able|non-?existent) (\w+ )?(domain|host)|\bnxdomain\b` +
		`|\b(domain|host)( name)?( \{domain\})?( is| was)? (unknown|not found|does( not|n't) exist))`
)

var fullMailbox = anyOf(`^\d+ [45]\.2\.2 `, `quota|\b((mail|in)box|folder|disk)?full\b|\bstorage\b|\b(insufficient|enough|out of) (\w+ )?space\b`,
	`\b(pleine?|voll|llen[oa]|piena|cheia)\b`)

// IsMailboxFull reports that the recipient has no room for the email.
func (r Reply) IsMailboxFull(recipient string) bool {
	return fullMailbox.MatchString(r.Wording("", recipient))
}

// IsBadAddress reports whether the cause suppresses an address about which no provider has given a verdict.
func (c Cause) IsBadAddress() bool { return c == BadAddress || c == LikelyBadAddress }

// suppressed is what providers say about an address on their suppression list.
var suppressed = anyOf(`\bsuppress(ed|ion)\b`, `\b(address|recipient|\{to\}) (is |was |has been )?(black|block)-?listed\b`, `\binactive recipient`)

// IsSuppressed reports that the provider has the recipient on its own suppression list.
func (r Reply) IsSuppressed(recipient string) bool {
	wording := r.Wording("", recipient)
	return suppressed.MatchString(wording) && !ofSender.MatchString(wording)
}

var ofSender = anyOf(`\b(sender|from|ip|client|your)\b.{0,12}\baddress\b`)

// Cause says why the server rejected an email to recipient.
func (r Reply) Cause(recipient string) Cause {
	if r.missesOtherHost(recipient) {
		return Other
	}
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
