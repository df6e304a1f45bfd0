package dlq

import (
	"regexp"
	"strconv"
	"strings"

	"mailproof/system/platform/logging"
	"mailproof/system/provider"
	"mailproof/system/provider/smtpreply"
)

// storedReply is how a [provider.PermanentError] or a [provider.TransientError] is stored: its class, its stage, its codes if a
// server replied, and its text.
var storedReply = regexp.MustCompile(`(?s)^(permanent|transient) at ([a-z]+): (?:(\d{3}) ([\d.]*): )?(.*)`)

// parseReply returns no stage unless the stored error is of this class.
func parseReply(stored, class string) (provider.Stage, smtpreply.Reply) {
	parts := storedReply.FindStringSubmatch(stored)
	if parts == nil || parts[1] != class {
		return "", smtpreply.Reply{}
	}
	code, _ := strconv.Atoi(parts[3]) // 0 without a reply
	return provider.Stage(parts[2]), smtpreply.Reply{Code: code, Enhanced: parts[4], Text: parts[5]}
}

// IsVerdictOnAddress reports whether a stored error is a permanent rejection that says nothing about emails to other recipients.
func IsVerdictOnAddress(stored, recipient string) bool {
	stage, reply := parseReply(stored, "permanent")
	if stage == "" {
		return false
	}
	switch {
	case reply.Code == 0:
		return strings.Contains(reply.Text, provider.ErrAddress.Error()) && !strings.HasPrefix(reply.Text, "sender: ")
	case stage == provider.StageResponse: // Resend names the field that it rejects
		return strings.Contains(reply.Text, "`to`")
	}
	recipient = logging.Mask(recipient) // as the stored reply quotes it
	cause := reply.Cause(recipient)
	if cause.IsBadAddress() || reply.IsSuppressed(recipient) || reply.IsMailboxFull(recipient) {
		return true
	}
	// These codes are about the mailbox (RFC 5321 4.2.2), unless the reply names another cause.
	return stage == provider.StageRcpt && reply.Code >= 550 && reply.Code <= 553 && cause == smtpreply.Unclear
}

// blamesAddress reports whether the last error of a DEAD row is such a rejection, or a temporary one with the same words.
// By default, Postfix rejects a domain that does not exist with 450.
func blamesAddress(lastError, recipient string) bool {
	stage, reply := parseReply(lastError, "transient")
	if stage != provider.StageRcpt {
		return IsVerdictOnAddress(lastError, recipient)
	}
	recipient = logging.Mask(recipient)
	asPermanent := smtpreply.Reply{Code: 550, Text: reply.Text}
	isOfMailSystem := strings.HasPrefix(reply.Enhanced, "4.3.") // such as the server's own full disk
	return !isOfMailSystem && (reply.IsMailboxFull(recipient) || asPermanent.Cause(recipient).IsBadAddress())
}
