package bounce

import (
	"regexp"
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
	recipient string
	// failed are the addresses at which the delivery failed, if the report tells them from the recipient.
	failed []string
	// eventID tells a repeat from a new report, together with providerID.
	eventID     string
	providerID  string
	detail      string   // in the words of the provider or the server
	deliveredTo []string // the addresses whose mail servers accepted the email
}

// kind of a report. The zero value changes nothing: a delay, an automatic reply.
type kind struct {
	event    string // in table provider_reports
	label    string // begins the stored reason
	suppress delivery.SuppressionReason
}

var (
	hardBounce = kind{"bounced", "hard bounce", delivery.ReasonBounced}
	softBounce = kind{"bounced", "soft bounce", ""}
	complaint  = kind{"complained", "complaint", delivery.ReasonComplained}
	delivered  = kind{label: "delivery"}
	// The provider did not try to deliver these three.
	blocklisted           = kind{"suppressed", "on the provider's suppression list", delivery.ReasonBounced}
	blocklistedComplainer = kind{blocklisted.event, blocklisted.label, delivery.ReasonComplained}
	dropped               = kind{"failed", "dropped by the provider", ""}
)

// verdict is the provider's own classification of a bounce.
type verdict int

const (
	noVerdict verdict = iota
	saysHard
	saysSoft
)

// bounceKind classifies a failed delivery. Providers also call policy rejections permanent and unknown
// domains transient, so a clear reply of the server overrules their verdict.
func bounceKind(status, diagnostic, recipient string, provider verdict) kind {
	hard := false
	switch smtpreply.Quoted(status, diagnostic).Cause(recipient) {
	case smtpreply.BadAddress:
		hard = true
	case smtpreply.LikelyBadAddress:
		hard = provider != saysSoft
	case smtpreply.Unclear:
		hard = provider == saysHard
	}
	if hard {
		return hardBounce
	}
	return softBounce
}

// rejectedAddress finds the address that Postfix and Sendmail put directly after the codes of a reply. Any
// other address in a reply may be the sender's or the postmaster's.
var rejectedAddress = regexp.MustCompile(`\b5\d\d[ -](?:5\.\d+\.\d+ )?<([^<>\s]+@[^<>\s]+)>`)

// kindFor returns the report's kind for an email whose recipient isRecipient recognises. A bounce lists only
// the members of an alias that failed, so a bad address other than the recipient says nothing about the alias.
func (r report) kindFor(isRecipient func(address string) bool) kind {
	isOther := func(address string) bool {
		unquoted := strings.ReplaceAll(address, `"`, "") // Postfix quotes an unusual local part
		return address != "" && !isRecipient(address) && !isRecipient(unquoted)
	}
	failed := r.failed
	if quoted := rejectedAddress.FindStringSubmatch(r.detail); len(failed) == 0 && quoted != nil {
		failed = quoted[1:]
	}
	if r.kind == hardBounce && slices.ContainsFunc(failed, isOther) {
		return softBounce
	}
	return r.kind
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
