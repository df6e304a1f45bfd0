package verify

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// inconclusiveReply says why the server's reply, or the lack of one, leaves the outcome of an attempt
// open. It returns "" if the sender could tell the outcome.
//
// A 2xx without the provider's id is inconclusive: a proxy or a maintenance page responds like that
// too, so a sender that took it for success could lose the message.
func inconclusiveReply(a *evidence.Attempt) string {
	switch {
	case !answered(a) && madeToFail(a):
		return fmt.Sprintf("a rule of the mail server made it fail (%s), and no whole reply reached anybody", a.Fault)
	case answered(a) && hadAction(a, smtp.Mismatch):
		return fmt.Sprintf("the lines of the reply had different codes (%s)", a.Fault)
	case !answered(a), a.Transport == "smtp":
		return ""
	case accepted(a) && hadAction(a, providers.Empty, providers.NoID, providers.Truncate):
		return fmt.Sprintf("the provider returned %s without a readable id (%s)", code(a), a.Fault)
	case strings.HasPrefix(a.Reply, "5") && code(a) != "503":
		return fmt.Sprintf("the provider returned %s, which does not say whether it has sent the message", code(a))
	}
	return ""
}

// hadAction reports whether a rule applied one of these actions to the attempt, at any stage.
func hadAction(a *evidence.Attempt, kinds ...script.Kind) bool {
	for action := range strings.SplitSeq(a.Fault, ",") {
		if _, kind, _ := strings.Cut(action, ":"); slices.Contains(kinds, script.Kind(kind)) {
			return true
		}
	}
	return false
}
