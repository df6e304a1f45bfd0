package verify

import (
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
