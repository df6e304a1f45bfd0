package mail

import "slices"

var (
	// noSuchAddress: the mailbox or its domain does not exist, has moved or is closed (RFC 3463, RFC 7505).
	noSuchAddress = anyOf(`^5\d\d 5\.(1\.(1|2|3|6|10)|2\.1) `)
	// saysNoSuchAddress is for the servers that give no enhanced code, or one that says nothing.
	saysNoSuchAddress = anyOf(
		`\b(unknown|invalid|no such|no valid|inactive|unroute?able|non-?existent) (\w+ )?(user|recipient|mailbox|address|account)`,
		`\b(user|recipient|mailbox|account)( \{to\})?( is| was| has been)? (unknown|not found|does( not|n't) exist|disabled|inactive|no longer)`,
		`\baddress (does( not|n't) exist|not found)`, `\bno mailbox\b`, `doesn't have an? [\w{}.]* ?account`)
	vagueCode = anyOf(`^55[0134] (5\.(0\.0|1\.0|3\.0|5\.0) |\D)`)
	// otherCause is a reason that servers also report under the codes of an address.
	otherCause = anyOf(`\b(sender|from address|mail from|relay(ing)? (access )?denied|spam|policy|block(ed|list)|blacklist|reputation|authenticat\w+|quota|full|rate|temporar\w+|try again)\b`)
)

// IsHardBounce reports whether an SMTP server refused an email because its recipient's address does
// not exist or is closed. In doubt it says no: the address then gets the next campaign, and fails again.
func (e *PermanentError) IsHardBounce(recipient string) bool {
	if e.Code/100 != 5 || !slices.Contains(fromRcpt.list, e.Stage) {
		return false
	}
	text := wording(e.Failure, "", recipient)
	return !otherCause.MatchString(text) && (noSuchAddress.MatchString(text) || vagueCode.MatchString(text) && saysNoSuchAddress.MatchString(text))
}
