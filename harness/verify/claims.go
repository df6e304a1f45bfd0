package verify

import (
	"math"
	"time"

	"mailproof/harness/evidence"
)

// claim is the time in which one worker owned the row of an email.
type claim struct {
	*Transition
	mail     *Mail
	end      int64       // when the row left SENDING or was claimed again; else the end of the run
	next     string      // the status that followed; SENDING where another worker claimed the row
	settled  *Transition // that change; nil at the end of the run
	attempts []*evidence.Attempt
}

// held is the span of a claim.
func (c claim) held() evidence.Span { return between(c.At, c.end) }

// ownClaim returns the claim that overlaps the attempt most, or else the nearest one. Commits
// and the ledger have different clocks.
func ownClaim(all []claim, a *evidence.Attempt) *claim {
	var own *claim
	longest := int64(math.MinInt64)
	end := a.To
	if refused(a) && a.DotAt > 0 { // the server notes the end after its reply, when the email may have been claimed again
		end = a.DotAt
	}
	for i := range all {
		if both := min(all[i].end, end) - max(all[i].At, a.From); both > longest {
			own, longest = &all[i], both
		}
	}
	return own
}

// claimInProgress is how long a claim may take to commit on a busy machine. A claim that read the
// row before a stop or an expiry may commit after it (READ COMMITTED).
const claimInProgress = time.Second

// askedBefore is how long a claim may take to commit after its worker has asked for it, such as before a pause or
// after a failed connection. Its lease began with the request.
const askedBefore = int64(time.Second)

// slowAttempt is how long an attempt takes before a sender may postpone other emails to its
// domain.
const slowAttempt = int64(time.Second)

// retrySlack is needed because the mail server records the end of an attempt after writing the
// reply. On a busy machine the client may act first.
const retrySlack = 50 * time.Millisecond

// dotTolerance is the time allowed between a worker's lease check and the mail server's reading
// of the dot. It covers scheduling on a busy machine, and the conversion between two clocks.
const dotTolerance = time.Second
