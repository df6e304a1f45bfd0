package address

import (
	"slices"
	"strings"
)

// AreOthers reports that a provider's list of mailboxes, such as "Anna <a@x.test>", certainly lacks the recipient. An
// empty list, an entry without an address, and an erased recipient prove nothing.
func AreOthers(mailboxes []string, recipient string) bool {
	if len(mailboxes) == 0 || recipient == "" {
		return false
	}
	return !slices.ContainsFunc(mailboxes, func(mailbox string) bool {
		return !strings.Contains(mailbox, "@") || ofMailbox(mailbox) == ofMailbox(recipient)
	})
}

var unquote = strings.NewReplacer(`"`, "", `\`, "")

// ofMailbox does not use net/mail, which refuses a whole mailbox whose name has an unquoted comma.
func ofMailbox(mailbox string) string {
	afterName := mailbox[strings.LastIndexByte(mailbox, '<')+1:]
	address, _, _ := strings.Cut(afterName, ">")
	return Canonical(unquote.Replace(address))
}
