package bounce

import (
	"slices"
	"strings"

	"mailproof/system/delivery"
	"mailproof/system/internal/smtpreply"
)

// report is what a reader makes of one event or email.
type report struct {
	kind kind
	// refs are Message-IDs and other values that may be the email's reference.
	refs []string
	// recipient is the address that the report names. It may be another one, to which the email was forwarded.
	recipient  string
	providerID string
	detail     string // in the words of the provider or the server
}

// kind of a report. The zero value changes nothing: a delivery, a delay, an automatic reply.
type kind struct {
	event    string // in table provider_reports
	label    string // begins the stored reason
	suppress delivery.SuppressionReason
}

var (
	hardBounce = kind{"bounced", "hard bounce", delivery.ReasonBounced}
	softBounce = kind{"bounced", "soft bounce", ""}
	complaint  = kind{"complained", "complaint", delivery.ReasonComplained}
	// The provider did not try to deliver these two.
	blocklisted = kind{"suppressed", "on the provider's suppression list", delivery.ReasonBounced}
	dropped     = kind{"failed", "dropped by the provider", ""}
)

// bounceKind classifies a failed delivery. Providers also call policy rejections and full mailboxes
// permanent, so providerSaysHard decides only if the server's reply is unclear.
func bounceKind(status, diagnostic, recipient string, providerSaysHard bool) kind {
	switch cause := smtpreply.Quoted(status, diagnostic).Cause(recipient); {
	case cause == smtpreply.BadAddress, cause == smtpreply.Unclear && providerSaysHard:
		return hardBounce
	default:
		return softBounce
	}
}

// feedbackKind classifies a Feedback-Type (RFC 5965, 6430, 6591). Only some are a recipient's complaint.
func feedbackKind(feedbackType string) kind {
	if slices.Contains([]string{"", "abuse", "fraud", "other", "opt-out"}, strings.ToLower(feedbackType)) {
		return complaint
	}
	return kind{}
}

// join leaves out empty texts.
func join(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), ", ")
}
