package verify

import (
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// maxAvoidance is how long after a fault a sender may avoid a provider: 30 s between probes, and time for one.
const maxAvoidance = int64(35 * time.Second)

// causesFailover reports a refusal that may cost no attempt where there is a backup. The backup's refusal decides
// nothing unless it names a bad address. Release ecb38825 claims an email again at once after a temporary error of the
// mail system (RFC 3463 3.4).
func causesFailover(config *systemConfig, a *evidence.Attempt) bool {
	isErrorOfMailSystem := config.hasBackup() && refused(a) && strings.Contains(replyCodes(a), "4.3.")
	return refusedByBackup(a) || isErrorOfMailSystem
}
