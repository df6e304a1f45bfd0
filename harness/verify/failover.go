package verify

import (
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// maxAvoidance is how long after a fault a sender may avoid a provider: 30 s between probes, and time for one.
const maxAvoidance = int64(35 * time.Second)

func (e *Evidence) hasBackup() bool { return e.Meta.Params[evidence.ParamBackup] == "true" }

// awaitsProvider reports a claim of an email that may not change its provider, soon after a fault of that provider.
func (e *Evidence) awaitsProvider(c claim) bool {
	unresolved, _ := number(c.Before, "unsettled")
	pinned := e.hasBackup() && unresolved > 0 && e.policy(c.mail) != "at-least-once"
	return pinned && e.faultOf(serverMail, overlaps(c.At-maxAvoidance, c.At)) != nil
}

// causesFailover reports a temporary error of the mail system (RFC 3463 3.4). Its email is claimed again at once.
func (e *Evidence) causesFailover(a *evidence.Attempt) bool {
	return e.hasBackup() && refused(a) && strings.Contains(replyCodes(a), "4.3.")
}
