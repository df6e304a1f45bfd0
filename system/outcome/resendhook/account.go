package resendhook

import (
	"regexp"
)

// Resend documents the causes of email.failed, but only one of its reasons: reached_daily_quota.
var (
	accountReason   = regexp.MustCompile(`(?i)quota|(daily|monthly|sending|rate).limit|api.?key|domain.*verif|verif.*domain|from.address|suspended`)
	recipientReason = regexp.MustCompile(`(?i)recipient|mailbox|inbox`)
)

// isAboutAccount reports that Resend has given an email up for a cause that it would answer with 401, 403 or 429.
func (e event) isAboutAccount() bool {
	reason := e.Data.Failed.String()
	return e.Type == "email.failed" && accountReason.MatchString(reason) && !recipientReason.MatchString(reason)
}
