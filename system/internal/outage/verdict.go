package outage

import (
	"regexp"
	"strconv"
	"strings"

	"mailproof/system/internal/smtpreply"
	"mailproof/system/mail"
	"mailproof/system/notify/logging"
)

// storedReply is how a [mail.PermanentError] is stored: its stage, its codes if a server replied, and its text.
var storedReply = regexp.MustCompile(`(?s)^permanent at ([a-z]+): (?:(\d{3}) ([\d.]*): )?(.*)`)

// isVerdictOnAddress reports a permanent rejection that says nothing about emails to other recipients.
func (f failure) isVerdictOnAddress() bool {
	parts := storedReply.FindStringSubmatch(f.Reply)
	if !f.Permanent || parts == nil {
		return false
	}
	stage := mail.Stage(parts[1])
	code, _ := strconv.Atoi(parts[2]) // 0 without a reply
	reply := smtpreply.Reply{Code: code, Enhanced: parts[3], Text: parts[4]}
	switch {
	case code == 0:
		return strings.Contains(reply.Text, mail.ErrAddress.Error()) && !strings.HasPrefix(reply.Text, "sender: ")
	case stage == mail.StageResponse: // Resend names the field that it rejects
		return strings.Contains(reply.Text, "`to`")
	}
	recipient := logging.Mask(f.Recipient) // as the stored reply quotes it
	cause := reply.Cause(recipient)
	if cause.IsBadAddress() || reply.IsSuppressed(recipient) || reply.IsMailboxFull(recipient) {
		return true
	}
	// These codes are about the mailbox (RFC 5321 4.2.2), unless the reply names another cause.
	return stage == mail.StageRcpt && code >= 550 && code <= 553 && cause == smtpreply.Unclear
}

// IsVerdictOnAddress reports whether the last error of a row is such a rejection.
func IsVerdictOnAddress(lastError, recipient string) bool {
	return failure{Permanent: true, Reply: lastError, Recipient: recipient}.isVerdictOnAddress()
}
