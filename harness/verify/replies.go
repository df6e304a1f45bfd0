package verify

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/evidence"
)

// answered reports that a whole final reply was written to a client that was
// there to read it.
func answered(a *evidence.Attempt) bool { return a.ReplyWritten && !a.PeerGone }

// accepted reports that the answer was positive.
func accepted(a *evidence.Attempt) bool { return answered(a) && strings.HasPrefix(a.Reply, "2") }

// replyOf is what an attempt was answered, for people.
func replyOf(a *evidence.Attempt) string {
	if !a.ReplyWritten {
		return "no reply"
	}
	if a.PeerGone {
		return "its sender had hung up"
	}
	if isSMS(a) && accepted(a) { // the rest is the whole SMS
		return "answered " + code(a)
	}
	return "answered " + strconv.Quote(a.Reply)
}

// refused reports that the answer was negative.
func refused(a *evidence.Attempt) bool { return answered(a) && !strings.HasPrefix(a.Reply, "2") }

// failedPermanently reports a permanent failure: SMTP 5xx, or an HTTP 4xx that is not about time,
// rate, concurrency or permissions.
func failedPermanently(a *evidence.Attempt) bool {
	if !refused(a) {
		return false
	}
	if a.Transport == "smtp" {
		return strings.HasPrefix(a.Reply, "5")
	}
	if !strings.HasPrefix(a.Reply, "4") {
		return false
	}
	for _, code := range []string{"401", "403", "408", "409", "425", "429"} {
		if strings.HasPrefix(a.Reply, code) {
			return false
		}
	}
	return true
}

// code is a reply's number; what an API writes behind it is long.
func code(a *evidence.Attempt) string { return a.Reply[:min(3, len(a.Reply))] }

var codesOfReply = regexp.MustCompile(`^\d{3}([ -]\d\.\d+\.\d+)?`)

func replyCodes(a *evidence.Attempt) string { return codesOfReply.FindString(a.Reply) }

func isSMS(a *evidence.Attempt) bool { return a.Transport == evidence.TransportSMS }

// madeToFail reports whether a rule of the mail server made the attempt fail. A delay, or a
// disconnect after the reply, does not count.
func madeToFail(a *evidence.Attempt) bool {
	for fault := range strings.SplitSeq(a.Fault, ",") {
		if fault != "" && !strings.HasSuffix(fault, ":delay") && !strings.HasPrefix(fault, "replied:") {
			return true
		}
	}
	return false
}

// throttled reports a reply that asks the sender to wait: HTTP 429, SMTP 421.
func throttled(a *evidence.Attempt) bool {
	if a.Transport == "smtp" {
		return refused(a) && len(a.Reply) >= 3 && a.Reply[:3] == "421"
	}
	return refused(a) && len(a.Reply) >= 3 && a.Reply[:3] == "429"
}

// The checks do not use the system's table of replies. What must cost no attempt is known from the
// mail server: it records which of its limits refused an attempt. What may cost none is wider.

// overLimit reports an attempt that the mail server refused because of a limit of the account.
func overLimit(a *evidence.Attempt) bool {
	return refused(a) && slices.ContainsFunc([]string{":rate", ":quota", ":parallel"}, func(kind string) bool {
		return strings.Contains(a.Fault, kind)
	})
}

// limitCodes are those with which SES, Gmail and Exchange Online refuse a sender, and 530 (RFC 4954 6).
var limitCodes = regexp.MustCompile(`^(421|454|432|530|5\d\d[ -]5\.(4\.5|2\.25[1-5])|554[ -]5\.2\.0)\b`)

// aboutAccount reports a reply that a sender may take to be about its rate or its account.
func aboutAccount(a *evidence.Attempt) bool {
	return overLimit(a) || a.Transport == "smtp" && refused(a) && limitCodes.MatchString(a.Reply)
}

// aboutSender reports a reply about the server or the sender, and not about the email: a
// throttle, a limit of the account, or an API that is unavailable or rejects the client.
func aboutSender(a *evidence.Attempt) bool {
	rejectsClient := a.Transport != "smtp" && refused(a) && slices.Contains([]string{"401", "403", "503"}, code(a))
	invalidFrom := isSMS(a) && refused(a) && strings.Contains(a.Fault, ":21212")
	return throttled(a) || aboutAccount(a) || rejectsClient || invalidFrom
}

func refusedByBackup(a *evidence.Attempt) bool {
	return a.Backup && refused(a) && !strings.Contains(replyCodes(a), "5.1.")
}

// counts reports whether an attempt counts towards the limit.
func counts(a *evidence.Attempt) bool {
	return (a.DotAt > 0 || refused(a)) && !aboutSender(a) && !refusedByBackup(a)
}

func hasBody(a *evidence.Attempt) bool { return a.DotAt > 0 || a.Stage == "body" }
