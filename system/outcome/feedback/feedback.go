// Package feedback holds the one set of rules for what a report about a sent email means, whoever has written it.
// docs/system/bounces-and-complaints.md shows them as a table.
//
// It must not import a reader of reports.
package feedback

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/system/delivery"
	"mailproof/system/provider/smtpreply"
)

// Kind of a report. The zero value changes nothing: an open, an automatic reply.
type Kind struct {
	Event    string // in table provider_reports
	Label    string // begins the stored reason
	Suppress delivery.SuppressionReason
}

// The kinds.
var (
	HardBounce = Kind{"bounced", "hard bounce", delivery.ReasonBounced}
	SoftBounce = Kind{"bounced", "soft bounce", ""}
	Complaint  = Kind{"complained", "complaint", delivery.ReasonComplained}
	Delivered  = Kind{Label: "delivery"}
	// Accepted says only that the provider has the email: it is queued, delayed or will be retried.
	Accepted = Kind{Label: "acceptance"}
	// Unsubscribe is one from all emails, at the provider. It changes no email.
	Unsubscribe = Kind{Label: "unsubscribe", Suppress: delivery.ReasonUnsubscribed}

	// The provider did not try to deliver these four.
	Blocklisted           = Kind{"suppressed", "on the provider's suppression list", delivery.ReasonBounced}
	BlocklistedComplainer = Kind{Blocklisted.Event, Blocklisted.Label, delivery.ReasonComplained}
	Dropped               = Kind{"failed", "dropped by the provider", ""}
	DroppedUnsubscribed   = Kind{Dropped.Event, Dropped.Label, delivery.ReasonUnsubscribed}
)

// Verdict is the provider's own classification of a bounce.
type Verdict int

// The verdicts.
const (
	NoVerdict Verdict = iota
	SaysHard
	SaysSoft
)

// OfBounce classifies a failed delivery. Providers also call policy rejections permanent and unknown
// domains transient, so a clear reply of the server overrules their verdict.
func OfBounce(status, diagnostic, recipient string, provider Verdict) Kind {
	hard := false
	switch smtpreply.Quoted(status, diagnostic).Cause(recipient) {
	case smtpreply.BadAddress:
		hard = true
	case smtpreply.LikelyBadAddress:
		hard = provider != SaysSoft
	case smtpreply.Unclear:
		hard = provider == SaysHard
	}
	if hard {
		return HardBounce
	}
	return SoftBounce
}

// TypedBounce is a bounce in the terms of Amazon SES, which Resend uses too.
type TypedBounce struct{ Type, SubType, Status, Diagnostic, Recipient string }

var verdictOfType = map[string]Verdict{"permanent": SaysHard, "transient": SaysSoft, "temporary": SaysSoft}

// Kind is the zero value for an out-of-office reply.
func (b TypedBounce) Kind() Kind {
	provider := verdictOfType[strings.ToLower(b.Type)]
	quotesServer := strings.TrimSpace(b.Status+b.Diagnostic) != ""
	switch {
	case strings.Contains(b.SubType, "Suppress"):
		return Blocklisted
	case b.SubType == "UnsubscribedRecipient":
		return DroppedUnsubscribed
	case b.SubType == "MailboxFull":
		return SoftBounce
	case provider != SaysHard && b.SubType == "General" && !quotesServer:
		return Kind{}
	}
	return OfBounce(b.Status, b.Diagnostic, b.Recipient, provider)
}

// rejectedAddress finds the address that Postfix and Sendmail put directly after the codes of a reply. Any
// other address in a reply may be the sender's or the postmaster's.
var rejectedAddress = regexp.MustCompile(`\b5\d\d[ -](?:5\.\d+\.\d+ )?<([^<>\s]+@[^<>\s]+)>`)

// For returns the kind for an email whose recipient isRecipient recognises. A bounce lists only the members of an
// alias that failed, so a bad address other than the recipient says nothing about the alias. Such an address may be
// among the failed ones, or in the reply.
func (k Kind) For(isRecipient func(address string) bool, reply string, failed ...string) Kind {
	isOther := func(address string) bool {
		unquoted := strings.ReplaceAll(address, `"`, "") // Postfix quotes an unusual local part
		return address != "" && !isRecipient(address) && !isRecipient(unquoted)
	}
	if quoted := rejectedAddress.FindStringSubmatch(reply); quoted != nil {
		failed = slices.Concat(failed, quoted[1:])
	}
	if k == HardBounce && slices.ContainsFunc(failed, isOther) {
		return SoftBounce
	}
	return k
}

// OfFeedbackType classifies a Feedback-Type (RFC 5965, 6430, 6591). Only some are a recipient's complaint.
func OfFeedbackType(feedbackType string) Kind {
	if slices.Contains([]string{"", "abuse", "fraud", "other", "opt-out"}, strings.ToLower(feedbackType)) {
		return Complaint
	}
	return Kind{}
}
