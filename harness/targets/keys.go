package targets

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// A key names an email that is owed, so two emails that a customer must get have two keys, and a repeated request
// has one. These formats are written from the manual. If they were the system's own functions, a defect in one
// would change what the checks expect too.

// ticketKey is the dedupe key of a booking's ticket. Each reopening adds one to the generation, and owes a new ticket.
func ticketKey(booking string, generation int) string {
	if generation > 1 {
		return fmt.Sprintf("ticket:%s:v%d", booking, generation)
	}
	return "ticket:" + booking
}

// CampaignKey is the dedupe key of one recipient's email. Addresses that differ only in case, or in the white space
// around them, belong to one recipient.
func CampaignKey(campaign, recipient string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(strings.TrimSpace(recipient))))
	return fmt.Sprintf("campaign:%s:%x", campaign, sum[:16])
}

// requestKey is the dedupe key of another service's request.
func requestKey(key string) string { return "request:" + key }
